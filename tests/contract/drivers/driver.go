// The Go client, with a goroutine for each call: driver SETTINGS. ../README.md has the protocol.
package main

import (
	"context"
	"encoding/json"
	"os"
	"strings"
	"sync"
	"time"

	"distrikv"
)

type call struct {
	ID, Client             int
	Verb, Key, Data, Lease string
	DeadlineMs             time.Duration `json:"deadline_ms"`
}

type clientSettings struct {
	URLs       []string
	Token      string
	MaxCalls   int  `json:"max_calls"`
	SkipsCheck bool `json:"skips_check"`
}

var settings struct {
	clientSettings
	Further   []clientSettings
	TimeoutMs time.Duration `json:"timeout_ms"`
	TTLMs     time.Duration `json:"ttl_ms"`
}

var locks sync.Map

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func (s clientSettings) newClient() *distrikv.Client {
	config := distrikv.Config{Nodes: s.URLs, Token: s.Token, Timeout: settings.TimeoutMs * time.Millisecond, MaxCalls: s.MaxCalls}
	config.SkipClusterCheck = s.SkipsCheck
	client, err := distrikv.New(config)
	check(err)
	return client
}

func main() {
	check(json.Unmarshal([]byte(os.Args[1]), &settings))
	clients := []*distrikv.Client{settings.newClient()}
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

func (c call) report(client *distrikv.Client) {
	ctx := context.Background()
	if c.DeadlineMs > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.DeadlineMs*time.Millisecond)
		defer cancel()
	}
	entry, err := c.run(ctx, client)
	line := map[string]any{"id": c.ID, "value": string(entry.Value)}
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
