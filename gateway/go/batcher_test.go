package distrikv_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"distrikv"
)

const callers = 40

// batchesTo returns a client that knows the shards. Its batches go to the script, and its other requests to the real node.
func batchesTo(t *testing.T, config distrikv.Config, script ...http.HandlerFunc) (*distrikv.Client, *atomic.Int32) {
	var batches atomic.Int32
	node := newFakeNode(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/batch" {
			forward(w, r)
		} else if count := int(batches.Add(1)); count <= len(script) {
			script[count-1](w, r)
		} else {
			forward(w, r)
		}
	})
	c := newClient(t, config, node.URL)
	must(c.Get(ctx, "ready"))
	return c, &batches
}

// untilBatched repeats a round of concurrent calls, because the scheduler decides which of them meet.
func untilBatched(t *testing.T, batches *atomic.Int32, count int32, call func(round, caller int)) {
	t.Helper()
	round := 0
	eventually(t, "the calls share batches", func() bool {
		round++
		together(callers, func(caller int) { call(round, caller) })
		return batches.Load() >= count
	})
}

func operationsOf(r *http.Request) (operations []struct{ Key string }) {
	body := must(io.ReadAll(r.Body))
	r.Body = io.NopCloser(bytes.NewReader(body))
	_ = json.Unmarshal(body, &struct{ Operations any }{&operations})
	return operations
}

// sharedStory makes calls with many outcomes, and describes them without their keys, versions and times.
func sharedStory(ctx context.Context, c *distrikv.Client, key string) (lines []string) {
	note := func(result any, err error) {
		failure := &distrikv.Error{}
		errors.As(err, &failure)
		lines = append(lines, fmt.Sprintf("%v %T %q %v %d", result, err, failure.Code, failure.Version.IsZero(), failure.Index))
	}
	get := func(opts ...distrikv.Option) {
		entry, err := c.Get(ctx, key, opts...)
		note(fmt.Sprintf("%v %#v %v %v %q", entry.Key == key, entry.Value, entry.Version.IsZero(), entry.TTL > 0, entry.ContentType), err)
	}
	write := func(version distrikv.Version, err error) { note(version.IsZero(), err) }
	get()
	note(c.Delete(ctx, key))
	write(c.Touch(ctx, key, distrikv.TTL(time.Hour)))
	write(c.Touch(ctx, key))
	write(c.Put(ctx, key, nil, distrikv.IfExists()))
	write(c.Put(ctx, key, []byte("\xff\x00"), distrikv.TTL(time.Hour)))
	get()
	note(c.Increment(ctx, key, 1))
	write(c.Put(ctx, key, nil, distrikv.IfMissing()))
	write(c.Put(ctx, key, nil, distrikv.KeepTTL()))
	get(distrikv.FromReplica())
	write(c.Put(ctx, key+strings.Repeat("x", 500), nil))
	note(c.Get(ctx, key+strings.Repeat("x", 500)))
	write(c.Put(ctx, key, []byte("5"), distrikv.ContentType("text/plain")))
	get()
	note(c.Increment(ctx, key, 2))
	note(c.Increment(ctx, key, 2, distrikv.Max(8)))
	note(c.Delete(ctx, key, distrikv.IfValue([]byte("6"))))
	note(c.Delete(ctx, key, distrikv.IfValue([]byte("7"))))
	return lines
}

func TestSharedCallsHaveTheResultsOfSingleOnes(t *testing.T) {
	prefix := ownPrefix(t)
	c, batches := batchesTo(t, distrikv.Config{})
	want := sharedStory(within(t, patience), client, prefix)
	untilBatched(t, batches, 2*callers+20, func(round, caller int) { // IfValue always needs a batch
		for i, line := range sharedStory(ctx, c, fmt.Sprint(prefix, round, "/", caller)) {
			if line != want[i] {
				t.Errorf("step %d: got %s, want %s", i, line, want[i])
			}
		}
	})
}

func TestSomeCallsShareNoBatch(t *testing.T) {
	key := ownPrefix(t) + "k"
	lease := must(client.Lease(ctx, time.Hour))
	defer lease.Revoke(ctx)
	for name, test := range map[string]struct {
		config distrikv.Config
		ctx    context.Context
		option distrikv.Option
		bytes  int
	}{
		"deadline":        {ctx: within(t, time.Hour)},
		"trace":           {ctx: httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{})},
		"session":         {ctx: ctx, option: distrikv.InSession(&distrikv.Session{})},
		"idempotency key": {ctx: ctx, option: distrikv.IdempotencyKey(key)},
		"lease":           {ctx: ctx, option: distrikv.WithLease(lease.ID())},
		"content type":    {ctx: ctx, option: distrikv.ContentType("application/x-www-form-urlencoded")},
		"large value":     {ctx: ctx, bytes: 4 << 10},
		"AtMostOnce":      {ctx: ctx, config: distrikv.Config{AtMostOnce: true}},
		"MaxCalls":        {ctx: ctx, config: distrikv.Config{MaxCalls: 256}},
		"Transport":       {ctx: ctx, config: distrikv.Config{Transport: http.DefaultTransport}},
		"unknown shards":  {ctx: ctx, config: distrikv.Config{SkipClusterCheck: true}},
	} {
		c, batches := batchesTo(t, test.config)
		together(callers, func(int) { must(c.Put(test.ctx, key, make([]byte, test.bytes), test.option)) })
		equal(t, fmt.Sprint(name, batches.Load()), name+"0")
	}
}

func TestALoneCallerAndGetsOfLargeValuesShareNoBatch(t *testing.T) {
	key := ownPrefix(t) + "k"
	c, batches := batchesTo(t, distrikv.Config{})
	must(c.Put(ctx, key, nil))
	must(c.Put(ctx, key, make([]byte, 8<<10)))
	must(c.Get(ctx, key))
	together(callers, func(int) { must(c.Get(ctx, key)) })
	equal(t, batches.Load(), 0)
	untilBatched(t, batches, 1, func(int, int) { must(c.Get(ctx, "ready")) })
}

func TestSharedIncrementsCountOnceAfterALostReplyOrARefusal(t *testing.T) {
	prefix := ownPrefix(t)
	for i, first := range []http.HandlerFunc{loseReply, refuse(503, "unavailable"), refuse(403, "forbidden"), answer(401, "a proxy's page"), answer(404, "")} {
		c, batches := batchesTo(t, distrikv.Config{}, first)
		untilBatched(t, batches, 2, func(round, caller int) {
			if sum, err := c.Increment(ctx, fmt.Sprint(prefix, i, "/", caller), 1); sum != int64(round) {
				t.Errorf("case %d: got %d and %v, want %d", i, sum, err, round)
			}
		})
	}
}

func TestARefusedBatchIsNotSplitIfItMayHaveRun(t *testing.T) {
	prefix := ownPrefix(t)
	var lost, failures sync.Map // by key, and by error
	c, batches := batchesTo(t, distrikv.Config{})
	node := newFakeNode(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/batch" {
			forward(w, r)
			return
		}
		batches.Add(1)
		if _, isRepeat := lost.LoadOrStore(r.Header.Get("Idempotency-Key"), nil); !isRepeat {
			loseReply(w, r)
		}
		refuse(403, "forbidden")(w, r)
	})
	is(t, c.SetNodes(node.URL), nil)
	untilBatched(t, batches, 1, func(round, caller int) {
		key := fmt.Sprint(prefix, caller)
		if _, err := c.Increment(ctx, key, 1); err != nil {
			if _, isShared := failures.LoadOrStore(err, nil); isShared || !errors.Is(err, distrikv.ErrUnknownOutcome) {
				t.Errorf("got %v, want an unknown outcome of its own", err)
			}
		}
		if sum := string(must(client.Get(ctx, key)).Value); sum != fmt.Sprint(round) {
			t.Errorf("got %s, want %d", sum, round)
		}
	})
}

func TestASharedGetThatFailsIsRepeatedAlone(t *testing.T) {
	t.Parallel()
	var served atomic.Int32
	failFirst := func(w http.ResponseWriter, r *http.Request) {
		others := strings.Repeat(`,{"status":200,"etag":"1-1","value":"shared"}`, len(operationsOf(r))-1)
		served.Store(int32(len(operationsOf(r)) - 1))
		answer(200, `{"results":[{"status":503,"error":{"code":"unavailable"}}`+others+`]}`)(w, r)
	}
	c, batches := batchesTo(t, distrikv.Config{}, failFirst)
	var shared atomic.Int32
	untilBatched(t, batches, 1, func(int, int) {
		if len(must(c.Get(ctx, "ready")).Value) > 0 {
			shared.Add(1)
		}
	})
	equal(t, shared.Load(), served.Load())
}

func TestNoCallWaitsForAnEarlierBatch(t *testing.T) {
	key := ownPrefix(t) + "k"
	c, batches := batchesTo(t, distrikv.Config{Timeout: 5 * time.Minute}, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		conn, _, _ := w.(http.Hijacker).Hijack() // it stays silent
		t.Cleanup(func() { conn.Close() })
	})
	eventually(t, "a batch hangs", func() bool {
		go together(callers, func(int) { _, _ = c.Put(ctx, key, nil) })
		return batches.Load() > 0
	})
	var hasEnded atomic.Bool
	go func() { together(callers, func(int) { _, _ = c.Put(ctx, key, nil) }); hasEnded.Store(true) }()
	eventually(t, "later calls end", hasEnded.Load)
}

func TestABatchHasOneShardAndAtMostAHundredCalls(t *testing.T) {
	t.Parallel()
	var batches atomic.Int32
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		operations := operationsOf(r)
		for i, operation := range operations {
			if operation != operations[0] || i == 100 {
				t.Errorf("got the batch %v", operations)
			}
		}
		if len(operations) > 0 {
			batches.Add(1)
		}
		results := strings.TrimSuffix(strings.Repeat(`{"status":200,"etag":"1-1"},`, len(operations)), ",")
		answer(200, `{"shards":[{"slots":[[0,8191]]},{"slots":[[8192,16383]]}],"results":[`+results+`]}`)(w, r)
	}))
	t.Cleanup(node.Close)
	c := newClient(t, distrikv.Config{}, node.URL)
	must(c.Get(ctx, "first"))
	untilBatched(t, &batches, 4, func(_, caller int) {
		together(10, func(int) { must(c.Put(ctx, []string{"{a}", "{c}"}[caller%2], nil)) })
	})
}

// A transaction locks a key for as long as its home is down.
func TestAKeyThatHasFailedInABatchGoesAloneUntilItSucceeds(t *testing.T) {
	t.Parallel()
	for _, isWrite := range []bool{false, true} {
		var isLocked atomic.Bool
		var withKey, without atomic.Int32 // batches
		node := newFakeNode(t, func(w http.ResponseWriter, r *http.Request) {
			results, count := "", &without
			for _, operation := range operationsOf(r) {
				if operation.Key == "0" {
					count = &withKey
					if withKey.Load() == 0 { // no sooner: a call that times out on a busy machine would never join a batch again
						isLocked.Store(true)
					}
				}
				if operation.Key == "0" && isLocked.Load() {
					results += `,{"status":503,"error":{"code":"unavailable"}}`
				} else {
					results += `,{"status":200,"etag":"1-1"}`
				}
			}
			if results != "" {
				count.Add(1)
				answer(200, `{"results":[`+results[1:]+`]}`)(w, r)
			} else if r.URL.Path == "/v1/kv/0" && isLocked.Load() {
				refuse(503, "unavailable")(w, r)
			} else {
				answer(200, "")(w, r)
			}
		})
		c := newClient(t, distrikv.Config{Timeout: 500 * time.Millisecond}, node.URL)
		call := func(_, caller int) {
			if isWrite {
				_, _ = c.Put(ctx, fmt.Sprint(caller), nil)
			} else {
				_, _ = c.Get(ctx, fmt.Sprint(caller))
			}
		}
		untilBatched(t, &withKey, 1, call)
		before := withKey.Load()
		for i := 0; i < 2; i++ {
			untilBatched(t, &without, without.Load()+1, call)
		}
		equal(t, withKey.Load(), before)
		isLocked.Store(false)
		untilBatched(t, &withKey, before+1, call)
	}
}

// A node answers a single one from its own copy. It spreads batches over all copies, also frozen ones.
func TestReplicaReadsShareNoBatch(t *testing.T) {
	t.Parallel()
	c, batches := batchesTo(t, distrikv.Config{})
	together(callers, func(int) { must(c.Get(ctx, "ready", distrikv.FromReplica())) })
	equal(t, batches.Load(), 0)
}
