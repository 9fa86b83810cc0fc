// The Go client, with a goroutine for each call: driver SETTINGS. ../README.md has the protocol.
package main

import (
	"context"
	"encoding/json"
	"net/http/httptrace"
	"os"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"distrikv"
)

type call struct {
	ID, Client             int
	Verb, Key, Data, Lease string
	DeadlineMs             time.Duration `json:"deadline_ms"`
	TTLMs                  time.Duration `json:"ttl_ms"`
	HidesDeadline          bool          `json:"hides_deadline"`
}

type clientSettings struct {
	URLs       []string
	Token      string
	MaxCalls   int  `json:"max_calls"`
	SkipsCheck bool `json:"skips_check"`
}

var settings struct {
	clientSettings
	Further        []clientSettings
	TimeoutMs      time.Duration `json:"timeout_ms"`
	TTLMs          time.Duration `json:"ttl_ms"`
	DisablesStream bool          `json:"disables_stream"`
	CountsRequests bool          `json:"counts_requests"`
	Interface      bool
}

var (
	locks    sync.Map
	requests atomic.Int64 // the plain ones of all calls
	base     = context.Background()
	// interface.go replaces it, and adds fields to the call's line.
	perform = func(ctx context.Context, c call, client *distrikv.Client, line map[string]any) (distrikv.Entry, error) {
		return c.run(ctx, client)
	}
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func (s clientSettings) newClient() *distrikv.Client {
	config := distrikv.Config{Nodes: s.URLs, Token: s.Token, Timeout: settings.TimeoutMs * time.Millisecond, MaxCalls: s.MaxCalls}
	config.SkipClusterCheck = s.SkipsCheck
	if settings.DisablesStream { // by name, because this file must also compile with the released client
		reflect.ValueOf(&config).Elem().FieldByName("DisableStream").SetBool(true)
	}
	client, err := distrikv.New(config)
	check(err)
	return client
}

func main() {
	check(json.Unmarshal([]byte(os.Args[1]), &settings))
	if settings.CountsRequests { // the released client shares no batch between traced calls
		base = httptrace.WithClientTrace(base, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { requests.Add(1) }})
	}
	clients := []*distrikv.Client{nil}
	if !settings.Interface {
		clients[0] = settings.newClient()
	}
	for _, further := range settings.Further {
		clients = append(clients, further.newClient())
	}
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var calls []call
		check(input.Decode(&calls))
		for _, c := range calls {
			go c.report(clients[c.Client])
		}
	}
}

func (c call) context() (context.Context, context.CancelFunc) {
	if c.DeadlineMs == 0 {
		return base, func() {}
	}
	if !c.HidesDeadline {
		return context.WithTimeout(base, c.DeadlineMs*time.Millisecond)
	}
	ctx, cancel := context.WithCancel(base)
	time.AfterFunc(c.DeadlineMs*time.Millisecond, cancel)
	return ctx, cancel
}

func (c call) report(client *distrikv.Client) {
	ctx, cancel := c.context()
	defer cancel()
	before := requests.Load()
	line := map[string]any{"id": c.ID}
	entry, err := perform(ctx, c, client, line)
	line["value"] = string(entry.Value)
	if settings.CountsRequests {
		line["requests"] = requests.Load() - before
	}
	if err != nil {
		line["error"] = err.Error()
	}
	check(json.NewEncoder(os.Stdout).Encode(line))
}

func (c call) run(ctx context.Context, client *distrikv.Client) (entry distrikv.Entry, err error) {
	lock, _ := locks.Load(c.Key)
	switch c.Verb {
	case "ping":
	case "get":
		return client.Get(ctx, c.Key)
	case "get_replica":
		return client.Get(ctx, c.Key, distrikv.FromReplica())
	case "get_many":
		var entries map[string]distrikv.Entry
		entries, err = client.GetMany(ctx, strings.Fields(c.Key))
		for _, key := range strings.Fields(c.Key) {
			entry.Value = append(entry.Value, entries[key].Value...)
		}
	case "put":
		var options []distrikv.Option
		if c.Lease != "" {
			options = append(options, distrikv.WithLease(c.Lease))
		}
		if c.TTLMs > 0 {
			options = append(options, distrikv.TTL(c.TTLMs*time.Millisecond))
		}
		_, err = client.Put(ctx, c.Key, []byte(c.Data), options...)
	case "increment":
		_, err = client.Increment(ctx, c.Key, 1)
	case "wait":
		return client.Wait(ctx, c.Key, distrikv.Version{})
	case "watch":
		entry.Value, err = firstPut(ctx, client, c.Key)
	case "lock":
		if lock, err = client.Lock(ctx, c.Key, distrikv.TTL(settings.TTLMs*time.Millisecond)); err == nil {
			locks.Store(c.Key, lock)
		}
	case "held":
		entry.Value, err = []byte("held"), lock.(*distrikv.Lock).Err()
	case "release":
		err = lock.(*distrikv.Lock).Unlock(ctx)
	default:
		panic(c.Verb)
	}
	return entry, err
}

func firstPut(ctx context.Context, client *distrikv.Client, prefix string) ([]byte, error) {
	watch, err := client.Watch(ctx, prefix, distrikv.Initial())
	if err != nil {
		return nil, err
	}
	defer watch.Close()
	for watch.Next() {
		if event := watch.Event(); event.Kind == distrikv.EventPut {
			return event.Value, nil
		}
	}
	return nil, watch.Err()
}
