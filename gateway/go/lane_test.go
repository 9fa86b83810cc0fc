package distrikv_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"distrikv"
)

const upperLease = "9000-1-1-60000" // in the shard of the tag {c}; that of {a} is the other

// twoShards counts the requests whose method and URL contain the text, and passes them to fail. All others succeed.
func twoShards(t *testing.T, config distrikv.Config, text string, fail http.HandlerFunc) (*distrikv.Client, *atomic.Int32) {
	var failures atomic.Int32
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.Method+r.URL.Path+r.URL.RawQuery, text) {
			failures.Add(1)
			fail(w, r)
			return
		}
		_, _ = io.Copy(io.Discard, r.Body)
		answer(200, `{"shards":[{"name":"lower","slots":[[0,8191]]},{"name":"upper","slots":[[8192,16383]]}],"count":0}`)(w, r)
	}))
	t.Cleanup(node.Close)
	config.Timeout = 5 * time.Minute // no request is overdue during a test
	c := newClient(t, config, node.URL)
	must(c.Get(ctx, "first"))
	return c, &failures
}

func TestStuckCallsDelayNoOtherLane(t *testing.T) {
	t.Parallel()
	type call func(context.Context, *distrikv.Client, string) error
	get := func(tag string, opts ...distrikv.Option) call {
		return func(ctx context.Context, c *distrikv.Client, key string) error {
			return errorOf(c.Get(ctx, tag+key, opts...))
		}
	}
	put := func(tag string, bytes int, opts ...distrikv.Option) call {
		return func(ctx context.Context, c *distrikv.Client, key string) error {
			return errorOf(c.Put(ctx, tag+key, make([]byte, bytes), opts...))
		}
	}
	scan := func(tag string) call {
		return func(ctx context.Context, c *distrikv.Client, key string) error { return errorOf(c.Count(ctx, tag+key)) }
	}
	for name, test := range map[string]struct {
		config       distrikv.Config
		text         string
		stuck, sound call
		open         int32
	}{
		"writes":        {distrikv.Config{}, "PUT", put("{a}", 0), get("{a}"), 256},
		"MaxCalls":      {distrikv.Config{MaxCalls: 16}, "PUT", put("{a}", 0), get("{a}"), 12},
		"leased writes": {distrikv.Config{}, "lease", put("{a}", 0, distrikv.WithLease(upperLease)), put("{a}", 0), 256},
		"large writes":  {distrikv.Config{}, "{c}", put("{c}", 64<<10), put("{a}", 64<<10), 32},
		"replica reads": {distrikv.Config{}, "{c}", get("{c}", distrikv.FromReplica()), get("{a}", distrikv.FromReplica()), 256},
		"scans":         {distrikv.Config{}, "prefix", scan(""), get("{a}"), 256},
		"slow tags":     {distrikv.Config{}, "prefix", scan("{a}"), get("{a}"), 256},
		"other tags":    {distrikv.Config{}, "dead", scan("{c}dead"), scan("{a}"), 256},
		"no topology":   {distrikv.Config{SkipClusterCheck: true}, "{c}", get("{c}"), get("{a}"), 256},
	} {
		test := test
		t.Run(name, func(t *testing.T) {
			c, stuck := twoShards(t, test.config, test.text, hang)
			patient := within(t, time.Hour)
			go together(350, func(i int) { _ = test.stuck(patient, c, fmt.Sprint(i)) })
			eventually(t, "the shared capacity is taken", func() bool { return stuck.Load() >= test.open })
			is(t, test.sound(within(t, patience/3), c, "k"), nil)
			equal(t, stuck.Load(), test.open)
		})
	}
}

func TestRefusedWritesAreRepeatedSlowlyAndDelayNoRead(t *testing.T) {
	t.Parallel()
	c, refused := twoShards(t, distrikv.Config{}, "PUT", refuse(503, "unavailable"))
	started := time.Now()
	go together(100, func(i int) { _, _ = c.Put(ctx, fmt.Sprint("{a}", i), nil) })
	for i := 0; i < 100; i++ {
		time.Sleep(20 * time.Millisecond)
		is(t, errorOf(c.Get(within(t, patience), "{a}")), nil)
	}
	atMostPerSecond(t, "attempts", refused.Load(), started, 201, 20)
}

func TestImpatientWritesCostFewConnections(t *testing.T) {
	t.Parallel()
	c, closed := twoShards(t, distrikv.Config{}, "stuck", hang)
	started := time.Now()
	for round := 0; round < 20; round++ {
		together(50, func(i int) { _, _ = c.Put(within(t, 200*time.Millisecond), fmt.Sprint("{a}stuck", i), nil) })
	}
	atMostPerSecond(t, "closed writes", closed.Load(), started, 100, 20)
	is(t, errorOf(c.Put(ctx, "{a}", nil)), nil)
}

// One such call may need a dead shard, and the next only healthy ones.
func TestAbandonedWideBatchesAndScansDelayNoFirstAttempt(t *testing.T) {
	t.Parallel()
	for route, call := range map[string]func(context.Context, *distrikv.Client, string){
		"/v1/batch": func(ctx context.Context, c *distrikv.Client, key string) {
			_, _ = c.GetMany(ctx, strings.Fields("a b c d e f g h "+key))
		},
		"prefix": func(ctx context.Context, c *distrikv.Client, key string) { _, _ = c.Count(ctx, key) },
	} {
		c, arrived := twoShards(t, distrikv.Config{SkipClusterCheck: true}, route, hang) // it guesses eight shards
		for _, count := range []int32{40, 200} {
			cancelled, cancel := context.WithCancel(ctx)
			defer cancel()
			var calls sync.WaitGroup
			calls.Add(int(count))
			arrived.Store(0)
			go together(int(count), func(i int) { defer calls.Done(); call(cancelled, c, fmt.Sprint(i)) })
			limit := within(t, patience/3) // at the pace of repeats, half of them would arrive
			eventually(t, "the calls arrive", func() bool { return arrived.Load() == count || limit.Err() != nil })
			equal(t, arrived.Load(), count)
			cancel()
			calls.Wait()
		}
	}
}

// A nearlyOver context gives a call an hour at its start, and hardly any time once isOver is set.
type nearlyOver struct {
	context.Context
	hasStarted atomic.Bool
	isOver     *atomic.Bool
}

func (c *nearlyOver) Deadline() (time.Time, bool) {
	if c.hasStarted.Swap(true) && c.isOver.Load() {
		return time.Now().Add(100 * time.Millisecond), true
	}
	return time.Now().Add(time.Hour), true
}

func TestNoWriteIsRepeatedTooLateToBeWithdrawn(t *testing.T) {
	t.Parallel()
	var isOver atomic.Bool
	isOver.Store(true)
	c, puts := twoShards(t, distrikv.Config{}, "late", refuse(503, "unavailable"))
	cancelled, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan error)
	go func() { ended <- errorOf(c.Put(&nearlyOver{Context: cancelled, isOver: &isOver}, "{a}late", nil)) }()
	eventually(t, "the first attempt arrives", func() bool { return puts.Load() > 0 })
	time.Sleep(500 * time.Millisecond)
	cancel()
	is(t, <-ended, context.Canceled)
	equal(t, puts.Load(), 1)
	is(t, errorOf(c.Get(&nearlyOver{Context: ctx, isOver: &isOver}, "{a}")), nil)
}

func TestAQueuedWriteIsSentLateUnlessOneAheadHasFailed(t *testing.T) {
	t.Parallel()
	success, failure := answer(200, ""), refuse(500, "io_error")
	for _, test := range []struct {
		ahead []http.HandlerFunc
		want  error
	}{
		{[]http.HandlerFunc{success, success}, nil},
		{[]http.HandlerFunc{failure}, context.DeadlineExceeded},
		{[]http.HandlerFunc{success, failure}, context.DeadlineExceeded}, // as when an overload begins
	} {
		test, isQueued := test, make(chan struct{})
		var answered atomic.Int32
		c, ahead := twoShards(t, distrikv.Config{MaxCalls: 1}, "ahead", func(w http.ResponseWriter, r *http.Request) {
			<-isQueued
			test.ahead[answered.Add(1)-1](w, r)
		})
		go together(len(test.ahead), func(int) { _, _ = c.Put(ctx, "{a}ahead", nil) })
		eventually(t, "the first write is sent", func() bool { return ahead.Load() > 0 })
		time.Sleep(200 * time.Millisecond) // for the second one to queue
		var isOver atomic.Bool
		time.AfterFunc(time.Second, func() { isOver.Store(true); close(isQueued) })
		is(t, errorOf(c.Put(&nearlyOver{Context: within(t, patience/10), isOver: &isOver}, "{a}", nil)), test.want)
	}
}

func TestACancelledWriteIsReset(t *testing.T) {
	t.Parallel()
	cancelled, cancel := context.WithCancel(ctx)
	ended := make(chan error)
	c, _ := twoShards(t, distrikv.Config{MaxCalls: 1}, "stuck", func(w http.ResponseWriter, _ *http.Request) {
		conn, _, _ := w.(http.Hijacker).Hijack()
		defer conn.Close()
		cancel()
		ended <- errorOf(conn.Read(make([]byte, 1)))
	})
	is(t, errorOf(c.Put(cancelled, "{a}stuck", nil)), context.Canceled, distrikv.ErrUnknownOutcome)
	is(t, <-ended, syscall.ECONNRESET)
	is(t, errorOf(c.Put(ctx, "{a}", nil)), nil)
}

func TestACancelledWriteLeavesAConnectionForTheNext(t *testing.T) {
	t.Parallel()
	cancels := make(chan context.CancelFunc, 1)
	c, _ := twoShards(t, distrikv.Config{}, "stuck", func(w http.ResponseWriter, r *http.Request) { (<-cancels)(); hang(w, r) })
	findsConnection := func() bool {
		var wasIdle atomic.Bool
		trace := &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) { wasIdle.Store(got.WasIdle) }}
		cancelled, cancel := context.WithCancel(httptrace.WithClientTrace(ctx, trace))
		cancels <- cancel
		is(t, errorOf(c.Put(cancelled, "{a}stuck", nil)), context.Canceled)
		return wasIdle.Load()
	}
	findsConnection() // that of the first get
	eventually(t, "a write needs no dial", findsConnection)
}

func TestACancelledWriteSparesIdleConnectionsIfAProxyHangsUpAtProbes(t *testing.T) {
	t.Parallel()
	const connections = 10
	var gets sync.WaitGroup
	var hangUps atomic.Int32
	gets.Add(connections)
	cancelled, cancel := context.WithCancel(ctx)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/healthz":
			hangUps.Add(1)
			panic(http.ErrAbortHandler)
		case r.Method == http.MethodPut:
			cancel()
			hang(w, r)
		default:
			gets.Done()
			gets.Wait()
			answer(200, "")(w, r)
		}
	}))
	t.Cleanup(proxy.Close)
	c := newClient(t, distrikv.Config{SkipClusterCheck: true, Timeout: 5 * time.Minute}, proxy.URL)
	together(connections, func(int) { must(c.Get(ctx, "k")) })
	is(t, errorOf(c.Put(cancelled, "k", nil)), context.Canceled)
	eventually(t, "the probe and the replacement arrive", func() bool { return hangUps.Load() >= 2 })
	time.Sleep(500 * time.Millisecond)
	equal(t, hangUps.Load(), 2)
}
