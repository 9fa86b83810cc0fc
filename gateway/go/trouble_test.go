package distrikv_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"distrikv"
)

// together runs count goroutines to their end.
func together(count int, work func(i int)) {
	var group sync.WaitGroup
	group.Add(count)
	for i := 0; i < count; i++ {
		go func(i int) { defer group.Done(); work(i) }(i)
	}
	group.Wait()
}

// atMostPerSecond allows more on a slow machine.
func atMostPerSecond(t *testing.T, what string, count int32, since time.Time, burst, rate float64) {
	t.Helper()
	if limit := burst + rate*time.Since(since).Seconds(); count == 0 || float64(count) > limit {
		t.Fatalf("got %d %s, want 1 to %.0f", count, what, limit)
	}
}

func TestImpatientCallersDoNotFloodAFrozenNode(t *testing.T) {
	t.Parallel()
	for _, scheme := range []string{"http://", "https://"} {
		listener := must(net.Listen("tcp", "127.0.0.1:0"))
		defer listener.Close()
		var connections atomic.Int32
		go func() {
			for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
				defer conn.Close()
				connections.Add(1)
			}
		}()
		c, started := newClient(t, distrikv.Config{}, scheme+listener.Addr().String()), time.Now()
		for round := 0; round < 10; round++ {
			together(50, func(int) { _, _ = c.Get(within(t, 200*time.Millisecond), "k") })
		}
		atMostPerSecond(t, "connections", connections.Load(), started, 20, 18)
	}
}

func TestAHandshakeOutlivesItsImpatientCaller(t *testing.T) {
	t.Parallel()
	node := nodeWithTopology(t, func(w http.ResponseWriter, r *http.Request) { time.Sleep(time.Second); topology(5, "a", 1)(w, r) })
	c := newClient(t, distrikv.Config{}, node)
	eventually(t, "a call finds a connection", func() bool { return errorOf(c.Put(within(t, 500*time.Millisecond), "k", nil)) == nil })
}

func TestACancelledCallKeepsItsConnectionIfTheAnswerComesSoon(t *testing.T) {
	t.Parallel()
	var peers sync.Map
	var isReused atomic.Bool
	cancels, hasReturned := make(chan context.CancelFunc, 1), make(chan struct{})
	node := newFakeNode(t, func(w http.ResponseWriter, r *http.Request) {
		_, isKnown := peers.LoadOrStore(r.RemoteAddr, nil)
		isReused.Store(isKnown)
		(<-cancels)()
		<-hasReturned
		answer(200, "late")(w, r)
	})
	c := newClient(t, distrikv.Config{Timeout: 5 * time.Minute}, node.URL)
	eventually(t, "a connection is used again", func() bool {
		cancelled, cancel := context.WithCancel(ctx)
		cancels <- cancel
		_, err := c.Get(cancelled, "k")
		hasReturned <- struct{}{}
		is(t, err, context.Canceled)
		return isReused.Load()
	})
}

func TestACancelledCallStartsAProbe(t *testing.T) {
	t.Parallel()
	cancelled, cancel := context.WithCancel(ctx)
	node := newFakeNode(t, func(w http.ResponseWriter, r *http.Request) { cancel(); hang(w, r) })
	is(t, errorOf(newClient(t, distrikv.Config{}, node.URL).Get(cancelled, "k")), context.Canceled)
	eventually(t, "the node is probed", func() bool { return node.probes.Load() > 0 })
}

func TestACallGivesUpItsTurnBetweenAttempts(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/kv" {
			refuse(503, "unavailable")(w, r)
			return
		}
		answer(200, "")(w, r)
	})
	c := newClient(t, distrikv.Config{MaxCalls: 1, Timeout: 5 * time.Minute}, node.URL)
	go together(5, func(int) { _, _ = c.Count(ctx, "") })
	eventually(t, "the scans are repeated", func() bool { return node.requests.Load() > 15 })
	is(t, errorOf(c.Get(within(t, patience), "k")), nil)
}

func TestAnOverdueRequestCountsTowardMaxCallsUnlessItMayYield(t *testing.T) {
	t.Parallel()
	for _, yields := range []bool{false, true} {
		node := newFakeNode(t, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/v1/kv" {
				hang(w, r)
				return
			}
			answer(200, "")(w, r)
		})
		c := newClient(t, distrikv.Config{MaxCalls: 1, YieldStalledCalls: yields, Timeout: 8 * time.Second}, node.URL)
		stalled, cancel := context.WithCancel(ctx)
		defer cancel()
		go c.Count(stalled, "")
		eventually(t, "the scan is sent", func() bool { return node.requests.Load() > 0 })
		equal(t, errorOf(c.Get(within(t, 5*time.Second), "k")) == nil, yields)
	}
}

func TestManyWaitsRepeatTheirRequestsLessOften(t *testing.T) {
	t.Parallel()
	var isLong atomic.Bool
	node := newFakeNode(t, answer(200, ""), func(w http.ResponseWriter, r *http.Request) {
		if slice, _ := time.ParseDuration(r.URL.Query().Get("wait")); slice > 2400*time.Millisecond {
			isLong.Store(true)
		}
		hang(w, r)
	})
	c := newClient(t, distrikv.Config{}, node.URL)
	must(c.Get(ctx, "k"))
	go together(50, func(int) { _, _ = c.Wait(ctx, "k", distrikv.Version{}) })
	eventually(t, "a request waits longer", isLong.Load)
}

func TestALocksRequestEndsBeforeAProxyGivesUp(t *testing.T) {
	t.Parallel()
	waits := make(chan string, 1)
	node := newFakeNode(t, forward, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			waits <- r.URL.Query().Get("wait")
			refuse(403, "forbidden")(w, r)
			return
		}
		forward(w, r)
	})
	is(t, errorOf(newClient(t, distrikv.Config{}, node.URL).Lock(ctx, "k")), distrikv.ErrForbidden)
	equal(t, <-waits, "8000ms")
}

func TestADeadShardsCallsWaitInTheClient(t *testing.T) {
	t.Parallel()
	var attempts atomic.Int32
	var isBack atomic.Bool
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "{c}") && !isBack.Load() { // the tag is in the upper half of the slots
			attempts.Add(1)
			hang(w, r)
			return
		}
		answer(200, `{"shards":[{"name":"sound","slots":[[0,8191]]},{"name":"dead","slots":[[8192,16383]]}]}`)(w, r)
	}))
	t.Cleanup(node.Close)
	c := newClient(t, distrikv.Config{MaxCalls: 8, Timeout: 5 * time.Minute}, node.URL)
	getDead := func(ctx context.Context) { together(50, func(i int) { _, _ = c.Get(ctx, fmt.Sprint("{c}", i)) }) }
	must(c.Get(ctx, "a"))

	patient, cancel := context.WithCancel(ctx)
	defer cancel()
	go getDead(patient)
	eventually(t, "the shard has its share of the turns", func() bool { return attempts.Load() == 6 })
	is(t, errorOf(c.Get(within(t, patience), "a")), nil)
	cancel()

	started := time.Now()
	for round := 0; round < 20; round++ {
		getDead(within(t, 200*time.Millisecond))
	}
	atMostPerSecond(t, "attempts", attempts.Load(), started, 100, 20)
	isBack.Store(true)
	is(t, errorOf(c.Get(within(t, patience), "{c}")), nil)
}

func TestAContextEndsTheWaitForAnotherReadOfATransaction(t *testing.T) {
	t.Parallel()
	hasGivenUp := make(chan struct{})
	node := newFakeNode(t, func(w http.ResponseWriter, r *http.Request) { <-hasGivenUp; forward(w, r) })
	is(t, newClient(t, distrikv.Config{}, node.URL).Transact(ctx, func(tx *distrikv.Tx) error {
		defer close(hasGivenUp)
		go tx.Get(ctx, "slow")
		eventually(t, "the first read is sent", func() bool { return node.requests.Load() > 0 })
		is(t, errorOf(tx.Get(within(t, time.Millisecond), "k")), context.DeadlineExceeded)
		return nil
	}), context.DeadlineExceeded)
}
