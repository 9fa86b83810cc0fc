// The Go application of ../clients.py. ../client_programs.py describes its arguments and its input.
package main

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"log"
	"math"
	"os"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"distrikv"
)

const callTimeout = 5 * time.Second

var (
	hasDeadlines = flag.Bool("deadlines", true, "give each call of our client a context with a deadline")

	prefix string
	keys   []string
	values [][]byte
)

// A call takes the number of its key, and returns whether its result is right.
type call func(ctx context.Context, at int) bool

// A store is our client or the peer.
type store struct {
	calls       map[string]call
	usesContext bool
	load        func(ctx context.Context, key string) ([]byte, error)
	save        func(ctx context.Context, key string, value []byte, ttl time.Duration) error
}

// contextOf returns the context for one call or web request.
func (s store) contextOf(parent context.Context) (context.Context, context.CancelFunc) {
	if s.usesContext && *hasDeadlines {
		return context.WithTimeout(parent, callTimeout)
	}
	return context.Background(), func() {}
}

func check(err error) bool {
	if err != nil {
		log.Fatal(err)
	}
	return true
}

func must[T any](result T, err error) T {
	check(err)
	return result
}

func succeeded[T any](_ T, err error) bool { return check(err) }

func areRight(count int, value func(at int) []byte) bool {
	right := count == len(values)
	for at := 0; right && at < count; at++ {
		right = bytes.Equal(value(at), values[at])
	}
	return right
}

func plusOne(value []byte) []byte { return []byte(strconv.Itoa(must(strconv.Atoi(string(value))) + 1)) }

func ourStore(urls string, hasStream bool) store {
	config := distrikv.Config{Nodes: strings.Split(urls, ","), Token: os.Getenv("BENCH_TOKEN")}
	if !hasStream { // by name, since this file is also built with a release that lacks the field
		reflect.ValueOf(&config).Elem().FieldByName("DisableStream").SetBool(true)
	}
	client := must(distrikv.New(config))
	return store{
		calls:       ourCalls(client),
		usesContext: true,
		load: func(ctx context.Context, key string) ([]byte, error) {
			entry, err := client.Get(ctx, key)
			if err != nil {
				return nil, err
			}
			return entry.Value, nil
		},
		save: func(ctx context.Context, key string, value []byte, ttl time.Duration) error {
			_, err := client.Put(ctx, key, value, distrikv.TTL(ttl))
			return err
		},
	}
}

func ourCalls(client *distrikv.Client) map[string]call {
	return map[string]call{
		"get": func(ctx context.Context, at int) bool {
			return bytes.Equal(must(client.Get(ctx, keys[at])).Value, values[at])
		},
		"put":       func(ctx context.Context, at int) bool { return succeeded(client.Put(ctx, keys[at], values[at])) },
		"increment": func(ctx context.Context, at int) bool { return succeeded(client.Increment(ctx, keys[at], 1)) },
		"lock":      func(ctx context.Context, at int) bool { return check(must(client.Lock(ctx, keys[at])).Unlock(ctx)) },
		"batch": func(ctx context.Context, _ int) bool {
			found := must(client.GetMany(ctx, keys))
			return areRight(len(found), func(at int) []byte { return found[keys[at]].Value })
		},
		"transaction": func(ctx context.Context, at int) bool {
			return check(client.Transact(ctx, func(tx *distrikv.Tx) error {
				value, err := tx.Get(ctx, keys[at])
				if err == nil {
					tx.Put(keys[at], plusOne(value))
				}
				return err
			}))
		},
		"scan": func(ctx context.Context, _ int) bool {
			var found [][]byte
			scan := client.Scan(ctx, prefix)
			for scan.Next() {
				found = append(found, scan.Entry().Value)
			}
			return check(scan.Err()) && areRight(len(found), func(at int) []byte { return found[at] })
		},
	}
}

func cpuSeconds() float64 {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return float64(usage.Utime.Nano()+usage.Stime.Nano()) / 1e9
}

// mixed makes one put for every nine gets.
func mixed(get, put call) call {
	var calls atomic.Int64
	return func(ctx context.Context, at int) bool {
		if calls.Add(1)%10 == 0 {
			return put(ctx, at)
		}
		return get(ctx, at)
	}
}

func measure(s store, work call, callers int, seconds float64) {
	var calls atomic.Int64
	var running sync.WaitGroup
	var first sync.Once
	var steadyRate float64 // once a caller stops, the others may stall in WAITAOF
	running.Add(callers)
	cpu, start := cpuSeconds(), time.Now()
	for caller := 0; caller < callers; caller++ {
		go func(caller int) {
			defer running.Done()
			for at := caller; at == caller || time.Since(start).Seconds() < seconds; at += callers {
				ctx, cancel := s.contextOf(context.Background())
				if !work(ctx, at%len(keys)) {
					log.Fatal("wrong result")
				}
				cancel()
				calls.Add(1)
			}
			first.Do(func() { steadyRate = float64(calls.Load()) / time.Since(start).Seconds() })
		}(caller)
	}
	running.Wait()
	elapsed := math.Min(time.Since(start).Seconds(), float64(calls.Load())/steadyRate)
	fmt.Printf(`{"calls": %d, "seconds": %f, "cpu_seconds": %f}`+"\n", calls.Load(), elapsed, cpuSeconds()-cpu)
}

func main() {
	flag.Parse()
	var s store
	if form, addresses := flag.Arg(0), flag.Arg(1); strings.HasPrefix(form, "distrikv") {
		s = ourStore(addresses, !strings.HasSuffix(form, "without the stream"))
	} else {
		s = peerStore(addresses, form)
	}
	s.calls["mix"] = mixed(s.calls["get"], s.calls["put"])
	for port := 0; ; {
		var work string
		var callers, count, valueBytes int
		var seconds float64
		if _, err := fmt.Scan(&work, &callers, &prefix, &count, &valueBytes, &seconds); err != nil {
			return
		}
		if work == "web" {
			if port == 0 {
				port = serve(s, prefix)
			}
			fmt.Printf(`{"port": %d}`+"\n", port)
			continue
		}
		keys, values = make([]string, count), make([][]byte, count)
		for at := range keys {
			keys[at] = prefix + strconv.Itoa(1000+at)
			values[at] = []byte(keys[at] + strings.Repeat("v", valueBytes-len(keys[at])))
		}
		measure(s, s.calls[work], callers, seconds)
	}
}
