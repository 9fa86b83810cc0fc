package distrikv_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"distrikv"
)

var resolved atomic.Pointer[[]net.IP]

// The resolver is replaced only once, because a dial may outlast its test.
func init() {
	resolved.Store(new([]net.IP))
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		go answerDNS(far, *resolved.Load())
		return near, nil
	}}
}

// resolveAllTo makes the process resolve each name to the IPv4 addresses, without a network. Its test must not be parallel.
func resolveAllTo(t *testing.T, addresses ...net.IP) {
	before := resolved.Swap(&addresses)
	t.Cleanup(func() { resolved.Store(before) })
}

func answerDNS(conn net.Conn, addresses []net.IP) {
	defer conn.Close()
	var size uint16
	_ = binary.Read(conn, binary.BigEndian, &size)
	message := make([]byte, size)
	if _, err := io.ReadFull(conn, message); err != nil || size == 0 {
		return
	}
	end := 12 // of the header, and then of the question's name
	for ; message[end] != 0; end += int(message[end]) + 1 {
	}
	message = message[:end+5]
	message[2], message[3], message[11] = 0x81, 0x80, 0
	for i := 0; i < len(addresses) && message[end+2] == 1; i++ { // type A
		message[7]++
		message = append(append(message, 0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4), addresses[i].To4()...)
	}
	_, _ = conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(message))), message...))
}

func TestARetryUsesAnotherAddressOfAHostName(t *testing.T) {
	host, reservation := reserveHost()
	defer reservation.Close()
	addresses := []net.IP{net.ParseIP(host), net.ParseIP(host + "0")}
	var frozen atomic.Value // the address
	frozen.Store("")
	for _, address := range addresses {
		address := address.String()
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if frozen.Load() == address {
				hang(w, r)
			}
			answer(200, address)(w, r)
		})}
		go server.Serve(must(net.Listen("tcp", address+":8080")))
		defer server.Close()
	}
	resolveAllTo(t, addresses...)
	for _, config := range []distrikv.Config{{}, {SkipClusterCheck: true}} {
		config.Timeout = 2 * time.Second
		warm, cold := newClient(t, config, "http://nodes.test:8080"), newClient(t, config, "http://nodes.test:8080")
		frozen.Store("")
		eventually(t, "the first address answers", func() bool {
			entry, err := warm.Get(ctx, "k")
			frozen.Store(string(entry.Value))
			return err == nil
		})
		for i, c := range []*distrikv.Client{warm, cold} {
			eventually(t, fmt.Sprint("client ", i, " reaches the other address"), func() bool { return errorOf(c.Get(ctx, "k")) == nil })
		}
	}
}

// dropConnections fills the queue of a listener, whose kernel then ignores new connections, as if its machine were off.
func dropConnections(t *testing.T, address net.IP) {
	socket := must(syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0))
	t.Cleanup(func() { syscall.Close(socket) })
	must(0, syscall.SetsockoptInt(socket, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1))
	must(0, syscall.Bind(socket, &syscall.SockaddrInet4{Port: 8080, Addr: *(*[4]byte)(address.To4())}))
	must(0, syscall.Listen(socket, 0))
	first := must(net.Dial("tcp", address.String()+":8080"))
	t.Cleanup(func() { first.Close() })
}

func TestARetryReturnsFromAnUnreachableAddressOfAHostName(t *testing.T) {
	host, reservation := reserveHost()
	defer reservation.Close()
	var requests atomic.Int32
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/kv/k" && requests.Add(1) == 1 {
			hang(w, r)
		}
		answer(200, "")(w, r)
	})}
	go server.Serve(must(net.Listen("tcp", host+":8080")))
	defer server.Close()
	dropConnections(t, net.ParseIP(host+"0"))
	resolveAllTo(t, net.ParseIP(host), net.ParseIP(host+"0"))
	is(t, errorOf(newClient(t, distrikv.Config{SkipClusterCheck: true}, "http://nodes.test:8080").Get(within(t, 6*time.Second), "k")), nil)
}
