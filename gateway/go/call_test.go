package distrikv_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"syscall"
	"testing"
	"time"

	"distrikv"
)

func TestAWriteWhoseReplyIsLostCountsOnce(t *testing.T) {
	key := ownPrefix(t)
	ops := []distrikv.Op{distrikv.OpIncrement(key, 1)}
	for i, write := range []func(*distrikv.Client) error{
		func(c *distrikv.Client) error { return errorOf(c.Increment(ctx, key, 1)) },
		func(c *distrikv.Client) error { return errorOf(c.Batch(ctx, ops)) },
		func(c *distrikv.Client) error { return errorOf(c.Atomic(ctx, ops)) },
		func(c *distrikv.Client) error {
			return c.Transact(ctx, func(tx *distrikv.Tx) error { tx.Add(ops[0]); return nil })
		},
	} {
		node := newFakeNode(t, loseReply, answer(502, "a proxy's page"), loseReply, forward)
		is(t, write(newClient(t, distrikv.Config{}, node.URL)), nil)
		equal(t, string(must(client.Get(ctx, key)).Value), fmt.Sprint(i+1))
	}
}

func TestAWriteWithoutAnIdempotencyKeyIsResentOnlyAfterARefusal(t *testing.T) {
	key := ownPrefix(t)
	node := newFakeNode(t, refuse(503, "unavailable"), loseReply)
	is(t, errorOf(newClient(t, distrikv.Config{AtMostOnce: true}, node.URL).Increment(ctx, key, 1)), distrikv.ErrUnknownOutcome)
	mixed := []distrikv.Op{distrikv.OpGet(key), distrikv.OpIncrement(key, 1)}
	is(t, errorOf(newClient(t, distrikv.Config{}, node.URL).Atomic(ctx, mixed)), distrikv.ErrUnknownOutcome)
	equal(t, string(must(client.Get(ctx, key)).Value), "2")
}

// On a reused connection, net/http resends the write without telling its caller.
func TestARefusalAfterALostReplyIsAnUnknownOutcome(t *testing.T) {
	key := ownPrefix(t)
	c := newClient(t, distrikv.Config{}, newFakeNode(t, forward, loseReply, refuse(507, "disk_full")).URL)
	must(c.Increment(ctx, key, 1))
	_, err := c.Increment(ctx, key, 1)
	is(t, err, distrikv.ErrUnknownOutcome)
	equal(t, errors.Is(err, distrikv.ErrDiskFull), false)
	is(t, errorOf(c.Increment(ctx, key, 1)), distrikv.ErrDiskFull)
}

func TestEachOperationOfABatchKeepsItsOwnOutcome(t *testing.T) {
	failed := func(status int, code string) string {
		return fmt.Sprintf(`{"status":%d,"error":{"code":%q}}`, status, code)
	}
	full := failed(507, "disk_full")
	node := newFakeNode(t, answer(200, `{"results":[{"status":201},`+failed(504, "unknown_outcome")+","+failed(503, "unavailable")+"]}"),
		answer(200, `{"results":[`+full+","+full+","+full+"]}"))
	put := distrikv.OpPut("k", nil)
	results, _ := newClient(t, distrikv.Config{}, node.URL).Batch(ctx, []distrikv.Op{put, put, put})
	for i, want := range []error{nil, distrikv.ErrUnknownOutcome, distrikv.ErrDiskFull} {
		is(t, results[i].Err, want)
	}
}

func TestACancelledWriteIsInDoubtOnlyIfItWasSent(t *testing.T) {
	cancelled, cancel := context.WithCancel(ctx)
	c := newClient(t, distrikv.Config{}, newFakeNode(t, func(w http.ResponseWriter, r *http.Request) { cancel(); hang(w, r) }).URL)
	is(t, errorOf(c.Put(cancelled, "k", nil)), context.Canceled, distrikv.ErrUnknownOutcome)
	equal(t, errorOf(c.Put(cancelled, "k", nil)), context.Canceled)
}

func TestAWrongAddressFailsEveryCallAsUnavailable(t *testing.T) {
	t.Parallel()
	host, reservation := reserveHost()
	defer reservation.Close()
	writer := newClient(t, distrikv.Config{Timeout: 5 * time.Second}, "http://"+host+":8080")
	is(t, errorOf(writer.Put(ctx, "k", nil)), distrikv.ErrUnavailable)
	c := newClient(t, distrikv.Config{Timeout: 100 * time.Millisecond}, "http://"+host+":8080")
	is(t, errorOf(c.Wait(ctx, "k", distrikv.Version{})), distrikv.ErrUnavailable)
	is(t, errorOf(c.Lock(ctx, "k")), distrikv.ErrUnavailable)
	is(t, errorOf(c.Watch(ctx, "k", distrikv.RetryFor(0))), distrikv.ErrUnavailable)
}

func TestAProxys404IsNotAMissingKey(t *testing.T) {
	c := newClient(t, distrikv.Config{}, newFakeNode(t, http.NotFound).URL)
	is(t, errorOf(c.Get(ctx, "k")), distrikv.ErrBadRequest)
}

func TestALateAnswerCounts(t *testing.T) {
	t.Parallel()
	repeated := make(chan struct{})
	node := newFakeNode(t, func(w http.ResponseWriter, r *http.Request) { <-repeated; answer(200, "late")(w, r) },
		func(w http.ResponseWriter, r *http.Request) { close(repeated); hang(w, r) }, hang)
	equal(t, string(must(newClient(t, distrikv.Config{Timeout: 10 * time.Second}, node.URL).Get(ctx, "k")).Value), "late")
}

func TestOnlyTheContextEndsAnAnswerThatKeepsArriving(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, trickle)
	c := newClient(t, distrikv.Config{Timeout: 8 * time.Second}, node.URL)
	equal(t, len(must(c.Get(ctx, "k")).Value), trickledBytes)
	equal(t, node.requests.Load(), 1)
	is(t, errorOf(c.Get(within(t, 300*time.Millisecond), "k")), context.DeadlineExceeded)
}

func TestASilentNodeGetsOnlyProbesUntilItAnswersOne(t *testing.T) {
	t.Parallel()
	silent, sound := newFakeNode(t, answer(200, "back")), newFakeNode(t, answer(200, ""))
	silent.isFrozen.Store(true)
	c := newClient(t, distrikv.Config{Timeout: 8 * time.Second}, silent.URL, sound.URL)
	// Five probes take longer than a node is avoided after a failed request.
	eventually(t, "the node was probed five times", func() bool { must(c.Get(ctx, "k")); return silent.probes.Load() >= 5 })
	equal(t, silent.requests.Load(), 1)
	silent.isFrozen.Store(false)
	eventually(t, "the node is used again", func() bool { return string(must(c.Get(ctx, "k")).Value) == "back" })
}

func TestADeadlineLeavesTimeForAnotherAttempt(t *testing.T) {
	t.Parallel()
	c := newClient(t, distrikv.Config{}, newFakeNode(t, hang, answer(200, "")).URL)
	is(t, errorOf(c.Get(within(t, patience/6), "k")), nil)
}

func TestAQueuedCallEndsWithItsContextAndIsNotSent(t *testing.T) {
	node := newFakeNode(t, hang)
	c := newClient(t, distrikv.Config{MaxCalls: 1}, node.URL)
	go c.Get(within(t, patience), "k")
	eventually(t, "the first call is sent", func() bool { return node.requests.Load() > 0 })
	equal(t, errorOf(c.Put(within(t, 50*time.Millisecond), "k", nil)), context.DeadlineExceeded)
}

func TestAnAttemptOutlivesItsWriteOnlyIfItCanChangeNothing(t *testing.T) {
	t.Parallel()
	put := func(bytes int) func(*distrikv.Client) error {
		return func(c *distrikv.Client) error { return errorOf(c.Put(ctx, "k", make([]byte, bytes))) }
	}
	batch := func(c *distrikv.Client) error { return errorOf(c.Batch(ctx, []distrikv.Op{distrikv.OpPut("k", nil)})) }
	deleteAll := func(c *distrikv.Client) error { return errorOf(c.DeleteAll(ctx, "k")) }
	for name, test := range map[string]struct {
		write   func(*distrikv.Client) error
		second  http.HandlerFunc
		want    error
		isReset bool
	}{
		"success":            {put(0), answer(200, ""), nil, false},
		"failed condition":   {put(0), refuse(412, "condition_failed"), distrikv.ErrConditionFailed, false},
		"batch":              {batch, answer(200, `{"results":[{"status":201}]}`), nil, false},
		"large":              {put(32 << 10), answer(200, ""), nil, true},
		"refusal":            {put(0), refuse(507, "disk_full"), distrikv.ErrUnknownOutcome, true},
		"refusal in a batch": {batch, answer(200, `{"results":[{"status":507,"error":{"code":"disk_full"}}]}`), distrikv.ErrUnknownOutcome, true},
		"no idempotency key": {deleteAll, answer(200, `{"deleted":0}`), nil, true},
		"LocalAck":           {put(0), answer(200, ""), nil, true},
	} {
		config, test := distrikv.Config{Timeout: 10 * time.Second, LocalAck: name == "LocalAck"}, test
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ended := make(chan error, 1)
			node := newFakeNode(t, func(w http.ResponseWriter, r *http.Request) {
				_, _ = io.Copy(io.Discard, r.Body)
				conn, _, _ := w.(http.Hijacker).Hijack()
				defer conn.Close()
				ended <- errorOf(conn.Read(make([]byte, 1)))
			}, test.second)
			is(t, test.write(newClient(t, config, node.URL)), test.want)
			equal(t, errors.Is(<-ended, syscall.ECONNRESET), test.isReset) // one that has lingered in vain gets a plain close
		})
	}
}

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestATransportsPanicReachesTheCaller(t *testing.T) {
	key := ownPrefix(t)
	var onPut func(*http.Request)
	c := newClient(t, distrikv.Config{MaxCalls: 1, Transport: transportFunc(func(r *http.Request) (*http.Response, error) {
		if r.Method == http.MethodPut {
			onPut(r)
		}
		return http.DefaultTransport.RoundTrip(r)
	})}, nodeURL)
	recovered := func(call func()) any {
		values := make(chan any, 2)
		go func() { defer func() { values <- recover() }(); call(); values <- "it has returned" }()
		return <-values
	}
	cancelled, cancel := context.WithCancel(ctx)
	defer cancel()
	put := func() { _, _ = c.Put(cancelled, key, nil) }

	onPut = func(*http.Request) { panic("at once") }
	equal[any](t, recovered(put), "at once")
	onPut = func(*http.Request) { runtime.Goexit() }
	equal[any](t, recovered(put), nil)
	onPut = func(r *http.Request) { cancel(); <-r.Context().Done(); panic("when cancelled") }
	equal[any](t, recovered(put), "when cancelled")

	onPut = func(r *http.Request) { must(http.DefaultTransport.RoundTrip(r)).Body.Close(); panic("with the lock") }
	equal[any](t, recovered(func() { _, _ = c.Lock(within(t, patience), key, distrikv.TTL(5*time.Second)) }), "with the lock")
	eventually(t, "the lock expires", func() bool { return errors.Is(errorOf(c.Get(ctx, key)), distrikv.ErrNotFound) })
}
