package distrikv_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"distrikv"
)

const patience = time.Minute // far more than any step needs

// The examples and tests share a real node, and use different keys.
var (
	ctx     = context.Background()
	nodeURL string
	client  *distrikv.Client
)

// TestMain starts distrikvd from the folder DKV_PROGRAMS, or from the checkout's build.
func TestMain(m *testing.M) {
	programs := os.Getenv("DKV_PROGRAMS")
	if programs == "" {
		programs = "../../build/release/bin"
	}
	host, reservation := reserveHost()
	defer reservation.Close()
	data := must(os.MkdirTemp("", "distrikv-go"))
	defer os.RemoveAll(data)
	node := exec.Command(filepath.Join(programs, "distrikvd"), "--host", host, "--data", data, "--log-level", "error")
	if err := node.Start(); err != nil {
		log.Panicf("run scripts/build first, or set DKV_PROGRAMS: %v", err)
	}
	defer node.Wait()
	defer node.Process.Kill()

	nodeURL = "http://" + host + ":8080"
	client = must(distrikv.New(distrikv.Config{Nodes: []string{nodeURL}, Timeout: patience}))
	defer client.Close()
	must(client.Put(ctx, "ready", nil))
	m.Run()
}

// reserveHost follows reserve_network in tests/system/nodes.py, so that no other test has the address.
func reserveHost() (string, net.Listener) {
	for i := os.Getpid(); i < os.Getpid()+100; i++ {
		network := fmt.Sprintf("127.%d.%d.", 1+i/256%254, i%256)
		if listener, err := net.Listen("tcp", network+"254:7000"); err == nil {
			return network + "2", listener
		}
	}
	panic("no loopback network is free")
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func errorOf[T any](_ T, err error) error { return err }

func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %.200v, want %.200v", fmt.Sprint(got), fmt.Sprint(want))
	}
}

func is(t *testing.T, err error, targets ...error) {
	t.Helper()
	for _, target := range targets {
		if !errors.Is(err, target) {
			t.Fatalf("got the error %v, want %v", err, target)
		}
	}
}

func eventually(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for started := time.Now(); !condition(); time.Sleep(20 * time.Millisecond) {
		if time.Since(started) > patience {
			t.Fatal("timed out waiting until", what)
		}
	}
}

func newClient(t *testing.T, config distrikv.Config, nodes ...string) *distrikv.Client {
	if config.Nodes = nodes; config.Timeout == 0 {
		config.Timeout = patience
	}
	c := must(distrikv.New(config))
	t.Cleanup(func() { c.Close() })
	return c
}

// ownPrefix lets the test run beside others, and returns a prefix without keys.
func ownPrefix(t *testing.T) string {
	t.Parallel()
	return fmt.Sprintf("%s/%d/", t.Name(), time.Now().UnixNano())
}

func within(t *testing.T, limit time.Duration) context.Context {
	limited, cancel := context.WithTimeout(ctx, limit)
	t.Cleanup(cancel)
	return limited
}
