// The forms of redigo for calls.go. A form that ends with WAIT or WAITAOF answers a write once both replicas have it.

package main

import (
	"bytes"
	"context"
	"log"
	"math/rand"
	"runtime"
	"strings"
	"sync"
	"time"

	redis "calls/redigo"
)

const (
	mostCallers = 200
	replicas    = 2
	waitMs      = 10000
	unlock      = `return redis.call("get", KEYS[1]) == ARGV[1] and redis.call("del", KEYS[1])`
)

var waits = map[string]command{"WAIT": {"WAIT", []any{replicas, waitMs}}, "WAITAOF": {"WAITAOF", []any{1, replicas, waitMs}}}

type command struct {
	name      string
	arguments []any
}

// A sender returns a command's reply.
type sender func(name string, arguments ...any) any

type queuedCommand struct {
	command
	reply chan any
}

// queued returns a sender that leaves its commands to `serve`.
func queued(serve func(queue chan queuedCommand)) sender {
	queue, replies := make(chan queuedCommand, mostCallers), sync.Pool{New: func() any { return make(chan any, 1) }}
	go serve(queue)
	return func(name string, arguments ...any) any {
		reply := replies.Get().(chan any)
		defer replies.Put(reply)
		queue <- queuedCommand{command{name, arguments}, reply}
		return <-reply
	}
}

type peer struct {
	address string
	wait    command // without a name if there are no replicas
	mutex   sync.Mutex
	idle    []redis.Conn
}

// borrow returns a connection that nothing else uses.
func (p *peer) borrow() (connection redis.Conn) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if len(p.idle) == 0 {
		return must(redis.Dial("tcp", p.address))
	}
	connection, p.idle = p.idle[len(p.idle)-1], p.idle[:len(p.idle)-1]
	return connection
}

func (p *peer) giveBack(connection redis.Conn) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.idle = append(p.idle, connection)
}

// confirmed sends the commands together with the wait, and returns their replies.
func (p *peer) confirmed(connection redis.Conn, commands ...command) []any {
	if p.wait.name != "" {
		commands = append(commands, p.wait)
	}
	for _, next := range commands {
		check(connection.Send(next.name, next.arguments...))
	}
	check(connection.Flush())
	replies := make([]any, len(commands))
	for at := range replies {
		replies[at] = must(connection.Receive())
	}
	count := replies[len(replies)-1]
	if p.wait.name == "WAITAOF" {
		count = count.([]any)[1]
	}
	if p.wait.name != "" && count != int64(replicas) {
		log.Fatal("a replica is missing")
	}
	return replies
}

func (p *peer) sendAlone(name string, arguments ...any) any {
	connection := p.borrow()
	defer p.giveBack(connection)
	return must(connection.Do(name, arguments...))
}

func (p *peer) confirmAlone(name string, arguments ...any) any {
	connection := p.borrow()
	defer p.giveBack(connection)
	return p.confirmed(connection, command{name, arguments})[0]
}

// pipeline lets concurrent commands share one connection's writes.
func (p *peer) pipeline(queue chan queuedCommand) {
	connection, sent := p.borrow(), make(chan chan any, mostCallers)
	go func() {
		for reply := range sent {
			reply <- must(connection.Receive())
		}
	}()
	for next := range queue {
		check(connection.Send(next.name, next.arguments...))
		if sent <- next.reply; len(queue) == 0 {
			runtime.Gosched() // the other callers may be about to send
		}
		if len(queue) == 0 {
			check(connection.Flush())
		}
	}
}

// confirmInGroups lets the writes that come during one wait share the next.
func (p *peer) confirmInGroups(queue chan queuedCommand) {
	connection := p.borrow()
	for first := range queue {
		runtime.Gosched()
		commands, replies := []command{first.command}, []chan any{first.reply}
		for len(queue) > 0 {
			next := <-queue
			commands, replies = append(commands, next.command), append(replies, next.reply)
		}
		for at, reply := range p.confirmed(connection, commands...)[:len(replies)] {
			replies[at] <- reply
		}
	}
}

// senders returns those of a form. A wait blocks its connection, so such writes do not use that of the reads.
func (p *peer) senders(pipelines bool) (read, write sender) {
	read, write = p.sendAlone, p.confirmAlone
	if pipelines {
		read, write = queued(p.pipeline), queued(p.confirmInGroups)
	}
	if p.wait.name == "" {
		write = read
	}
	return read, write
}

func (p *peer) transact(_ context.Context, at int) bool {
	connection := p.borrow()
	defer p.giveBack(connection)
	check(connection.Send("WATCH", keys[at]))
	value := must(redis.Bytes(connection.Do("GET", keys[at])))
	return p.confirmed(connection, command{name: "MULTI"}, command{"SET", []any{keys[at], plusOne(value)}}, command{name: "EXEC"})[2] != nil
}

// peerStore ignores contexts, since redigo would start a goroutine for each.
func peerStore(address, form string) store {
	p := &peer{address: address, wait: waits[form[strings.LastIndex(form, " ")+1:]]}
	read, write := p.senders(strings.Contains(form, "pipelining"))
	script := read("SCRIPT", "LOAD", unlock)
	return store{
		load: func(_ context.Context, key string) ([]byte, error) { return redis.Bytes(read("GET", key), nil) },
		save: func(_ context.Context, key string, value []byte, ttl time.Duration) error {
			write("SET", key, value, "PX", ttl.Milliseconds())
			return nil
		},
		calls: map[string]call{
			"get":       func(_ context.Context, at int) bool { return bytes.Equal(read("GET", keys[at]).([]byte), values[at]) },
			"put":       func(_ context.Context, at int) bool { return write("SET", keys[at], values[at]) != nil },
			"increment": func(_ context.Context, at int) bool { return write("INCR", keys[at]) != nil },
			"lock": func(_ context.Context, at int) bool {
				token := rand.Int63()
				return write("SET", keys[at], token, "PX", 15000, "NX") != nil && write("EVALSHA", script, 1, keys[at], token) != nil
			},
			"batch": func(context.Context, int) bool {
				found := must(redis.ByteSlices(read("MGET", redis.Args{}.AddFlat(keys)...), nil))
				return areRight(len(found), func(at int) []byte { return found[at] })
			},
			"transaction": p.transact,
		},
	}
}
