// The Go application of ../clients.py: calls FORM HOST:PORT,...
package main

import (
	"bytes"
	"context"
	"fmt"
	"log"
	"math/rand"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	redis "calls/redigo"
	"distrikv"
)

const (
	mostCallers = 200
	unlock      = `return redis.call("get", KEYS[1]) == ARGV[1] and redis.call("del", KEYS[1])`
)

var (
	prefix string
	keys   []string
	values [][]byte
)

// A call takes the number of its key and of its caller, and returns whether its result is right.
type call func(at, caller int) bool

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

func ourCalls(addresses string) map[string]call {
	urls := strings.Split("http://"+strings.ReplaceAll(addresses, ",", ",http://"), ",")
	client, ctx := must(distrikv.New(distrikv.Config{Nodes: urls})), context.Background()
	return map[string]call{
		"get":       func(at, _ int) bool { return bytes.Equal(must(client.Get(ctx, keys[at])).Value, values[at]) },
		"put":       func(at, _ int) bool { return succeeded(client.Put(ctx, keys[at], values[at])) },
		"increment": func(at, _ int) bool { return succeeded(client.Increment(ctx, keys[at], 1)) },
		"lock":      func(at, _ int) bool { return check(must(client.Lock(ctx, keys[at])).Unlock(ctx)) },
		"batch": func(_, _ int) bool {
			found := must(client.GetMany(ctx, keys))
			return areRight(len(found), func(at int) []byte { return found[keys[at]].Value })
		},
		"transaction": func(at, _ int) bool {
			return check(client.Transact(ctx, func(tx *distrikv.Tx) error {
				value, err := tx.Get(ctx, keys[at])
				if err == nil {
					tx.Put(keys[at], plusOne(value))
				}
				return err
			}))
		},
		"scan": func(_, _ int) bool {
			var found [][]byte
			scan := client.Scan(ctx, prefix)
			for scan.Next() {
				found = append(found, scan.Entry().Value)
			}
			return check(scan.Err()) && areRight(len(found), func(at int) []byte { return found[at] })
		},
	}
}

// pipelined returns a function whose concurrent commands share the connection's writes.
func pipelined(connection redis.Conn) func(caller int, name string, arguments ...any) (any, error) {
	type command struct {
		caller    int
		name      string
		arguments []any
	}
	commands, sent := make(chan command, mostCallers), make(chan int, mostCallers)
	var replies [mostCallers]chan any
	for caller := range replies {
		replies[caller] = make(chan any, 1)
	}
	go func() {
		for next := range commands {
			check(connection.Send(next.name, next.arguments...))
			if sent <- next.caller; len(commands) == 0 {
				runtime.Gosched() // the other callers may be about to send
			}
			if len(commands) == 0 {
				check(connection.Flush())
			}
		}
	}()
	go func() {
		for caller := range sent {
			replies[caller] <- must(connection.Receive())
		}
	}()
	return func(caller int, name string, arguments ...any) (any, error) {
		commands <- command{caller, name, arguments}
		return <-replies[caller], nil
	}
}

func peerCalls(address string, pipelines bool) map[string]call {
	var connections [mostCallers]redis.Conn
	own := func(caller int) redis.Conn {
		if connections[caller] == nil {
			connections[caller] = must(redis.Dial("tcp", address))
		}
		return connections[caller]
	}
	do := func(caller int, name string, arguments ...any) (any, error) {
		return own(caller).Do(name, arguments...)
	}
	if pipelines {
		do = pipelined(own(0))
	}
	script := must(redis.String(do(0, "SCRIPT", "LOAD", unlock)))
	return map[string]call{
		"get": func(at, caller int) bool {
			return bytes.Equal(must(redis.Bytes(do(caller, "GET", keys[at]))), values[at])
		},
		"put":       func(at, caller int) bool { return succeeded(do(caller, "SET", keys[at], values[at])) },
		"increment": func(at, caller int) bool { return succeeded(do(caller, "INCR", keys[at])) },
		"lock": func(at, caller int) bool {
			token := rand.Int63()
			return must(do(caller, "SET", keys[at], token, "PX", 15000, "NX")) != nil && must(do(caller, "EVALSHA", script, 1, keys[at], token)) != nil
		},
		"batch": func(_, caller int) bool {
			found := must(redis.ByteSlices(do(caller, "MGET", redis.Args{}.AddFlat(keys)...)))
			return areRight(len(found), func(at int) []byte { return found[at] })
		},
		"transaction": func(at, caller int) bool {
			connection := own(caller)
			check(connection.Send("WATCH", keys[at]))
			value := must(redis.Bytes(connection.Do("GET", keys[at])))
			check(connection.Send("MULTI"))
			check(connection.Send("SET", keys[at], plusOne(value)))
			return must(connection.Do("EXEC")) != nil
		},
	}
}

func cpuSeconds() float64 {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return float64(usage.Utime.Nano()+usage.Stime.Nano()) / 1e9
}

func measure(work call, callers int, seconds float64) {
	var calls atomic.Int64
	var running sync.WaitGroup
	running.Add(callers)
	cpu, start := cpuSeconds(), time.Now()
	for caller := 0; caller < callers; caller++ {
		go func(caller int) {
			defer running.Done()
			for at := caller; at == caller || time.Since(start).Seconds() < seconds; at += callers {
				if !work(at%len(keys), caller) {
					log.Fatal("wrong result")
				}
				calls.Add(1)
			}
		}(caller)
	}
	running.Wait()
	fmt.Printf(`{"calls": %d, "seconds": %f, "cpu_seconds": %f}`+"\n", calls.Load(), time.Since(start).Seconds(), cpuSeconds()-cpu)
}

func main() {
	var works map[string]call
	if form, addresses := os.Args[1], os.Args[2]; form == "distrikv" {
		works = ourCalls(addresses)
	} else {
		works = peerCalls(addresses, strings.Contains(form, "pipelining"))
	}
	for {
		var work string
		var callers, count, valueBytes int
		var seconds float64
		if _, err := fmt.Scan(&work, &callers, &prefix, &count, &valueBytes, &seconds); err != nil {
			return
		}
		keys, values = make([]string, count), make([][]byte, count)
		for at := range keys {
			keys[at] = prefix + strconv.Itoa(1000+at)
			values[at] = []byte(keys[at] + strings.Repeat("v", valueBytes-len(keys[at])))
		}
		measure(works[work], callers, seconds)
	}
}
