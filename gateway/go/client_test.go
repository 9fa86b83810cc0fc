package distrikv_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"runtime/pprof"
	"strings"
	"sync"
	"testing"
	"time"

	"distrikv"
)

func TestKeysAreNotChangedByTheirURL(t *testing.T) {
	t.Parallel()
	keys := []string{".", "..", "/", "//a", "a/../b", "a b", "a+b", "a%20b", "a?b#c", "n/incr", "*", "a;b=c&d", "\xff\x00"}
	for i, key := range keys {
		must(client.Put(ctx, key, []byte("0")))
		equal(t, must(client.Increment(ctx, key, int64(i))), int64(i))
		must(client.Touch(ctx, key, distrikv.TTL(time.Hour)))
	}
	entries := must(client.GetMany(ctx, keys))
	for i, key := range keys {
		equal(t, string(entries[key].Value), fmt.Sprint(i))
		equal(t, must(client.Count(ctx, key, distrikv.End(key+"\x00"))), 1)
		equal(t, must(client.Delete(ctx, key)), true)
		equal(t, must(client.Delete(ctx, key)), false)
		is(t, errorOf(client.Touch(ctx, key, distrikv.TTL(time.Hour))), distrikv.ErrNotFound)
	}
}

func TestAnInvalidCallWritesNothing(t *testing.T) {
	key := ownPrefix(t)
	for _, opts := range [][]distrikv.Option{
		{distrikv.TTL(0)}, {distrikv.TTL(60)}, {distrikv.WithLease("")}, {distrikv.IdempotencyKey("")}, {distrikv.ContentType("a\nb")},
		{distrikv.Max(1)}, {distrikv.IfExists(), distrikv.IfMissing()}, {distrikv.TTL(time.Hour), distrikv.KeepTTL()},
	} {
		is(t, errorOf(client.Put(ctx, key, nil, opts...)), distrikv.ErrBadRequest)
	}
	put := distrikv.OpPut(key, nil)
	for _, op := range []distrikv.Op{{}, distrikv.OpPut(key, nil, distrikv.IdempotencyKey("k"))} {
		is(t, errorOf(client.Batch(ctx, []distrikv.Op{put, op})), distrikv.ErrBadRequest)
		is(t, client.Transact(ctx, func(tx *distrikv.Tx) error { tx.Add(put); tx.Add(op); return nil }), distrikv.ErrBadRequest)
	}
	is(t, errorOf(client.Atomic(ctx, []distrikv.Op{put}, distrikv.IfExists())), distrikv.ErrBadRequest)
	is(t, errorOf(client.DeleteAll(ctx, "", distrikv.Start(""))), distrikv.ErrBadRequest)
	is(t, errorOf(client.DeleteAll(ctx, "", distrikv.Start("a"), distrikv.End(""))), distrikv.ErrBadRequest)
	is(t, errorOf(client.DeleteAll(ctx, "", distrikv.End(key))), distrikv.ErrBadRequest)
	is(t, errorOf(client.DeleteAll(ctx, key, distrikv.End(""))), distrikv.ErrBadRequest)
	is(t, errorOf(client.Batch(ctx, []distrikv.Op{distrikv.OpCheck(key, distrikv.IfExists()), put})), distrikv.ErrBadRequest)
	for _, size := range []int{16<<20 + 1, 17 << 20, 18 << 20} {
		is(t, errorOf(client.Put(ctx, key, make([]byte, size))), distrikv.ErrTooLarge)
	}
	is(t, errorOf(client.Get(ctx, key)), distrikv.ErrNotFound)
}

func TestInvalidSettingsAreRefused(t *testing.T) {
	t.Setenv("DISTRIKV_URL", "")
	nodes := []string{nodeURL}
	for _, config := range []distrikv.Config{
		{}, {Nodes: []string{strings.TrimPrefix(nodeURL, "http://")}}, {Nodes: []string{nodeURL + "," + nodeURL}}, {Nodes: nodes, Token: "t"},
		{Nodes: nodes, Timeout: 10}, {Nodes: nodes, Timeout: time.Hour}, {Nodes: nodes, MaxCalls: -1},
	} {
		is(t, errorOf(distrikv.New(config)), distrikv.ErrBadRequest)
	}
}

func TestTLSAndARotatedToken(t *testing.T) {
	key := ownPrefix(t)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer new" {
			refuse(401, "unauthenticated")(w, r)
			return
		}
		forward(w, r)
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	roots := x509.NewCertPool()
	untrusting := newClient(t, distrikv.Config{TLS: &tls.Config{RootCAs: roots.Clone()}, Timeout: 100 * time.Millisecond}, server.URL)
	is(t, errorOf(untrusting.Put(ctx, key, nil)), distrikv.ErrUnavailable)
	roots.AddCert(server.Certificate())
	c := newClient(t, distrikv.Config{TLS: &tls.Config{RootCAs: roots}, Token: "old"}, server.URL)
	is(t, errorOf(c.Put(ctx, key, nil)), distrikv.ErrUnauthenticated)
	is(t, c.SetToken("new\n"), nil)
	is(t, c.SetNodes(nodeURL), distrikv.ErrBadRequest)
	is(t, errorOf(c.Put(ctx, key, nil)), nil)
}

func TestGoroutinesShareAClientAndItsConnections(t *testing.T) {
	const goroutines, maxCalls = 200, 8
	key := ownPrefix(t)
	var peers sync.Map
	node := newFakeNode(t, func(w http.ResponseWriter, r *http.Request) { peers.Store(r.RemoteAddr, nil); forward(w, r) })
	c := newClient(t, distrikv.Config{MaxCalls: maxCalls}, node.URL)
	var session distrikv.Session
	done := make(chan error)
	for i := 0; i < goroutines; i++ {
		go func() { done <- errorOf(c.Increment(ctx, key, 1, distrikv.InSession(&session))) }()
	}
	for i := 0; i < goroutines; i++ {
		is(t, <-done, nil)
	}
	entry := must(c.Get(ctx, key))
	equal(t, string(entry.Value), fmt.Sprint(goroutines))
	_, seen, _ := strings.Cut(session.String(), ":")
	equal(t, must(distrikv.ParseVersion(seen)).Before(entry.Version), false)
	connections := 0
	peers.Range(func(_, _ any) bool { connections++; return true })
	if connections > goroutines/4 {
		t.Fatalf("the calls took %d connections", connections)
	}
}

func TestABatchReturnsTheFailureInsideA200(t *testing.T) {
	key := ownPrefix(t)
	results, err := client.Batch(ctx, []distrikv.Op{
		distrikv.OpPut(key, []byte("<é>"), distrikv.ContentType("text/plain")), distrikv.OpPut(key+"2", nil, distrikv.IfExists())})
	is(t, err, distrikv.ErrConditionFailed, results[1].Err)
	equal(t, must(client.Get(ctx, key)), distrikv.Entry{Key: key, Value: []byte("<é>"), Version: results[0].Version, ContentType: "text/plain"})
}

func TestGetManyAsksAgainForWhatDidNotFit(t *testing.T) {
	const full = `{"status":413,"error":{"code":"too_large"}}`
	node := newFakeNode(t, answer(200, `{"results":[`+full+`,{"value":"B"}]}`), answer(200, `{"results":[{"value":"A"}]}`),
		answer(200, `{"results":[`+full+`]}`))
	c := newClient(t, distrikv.Config{}, node.URL)
	entries := must(c.GetMany(ctx, []string{"a", "b"}))
	equal(t, string(entries["a"].Value)+string(entries["b"].Value), "AB")
	is(t, errorOf(c.GetMany(ctx, []string{"a"})), distrikv.ErrTooLarge)
}

func TestATransactionSharesNoBytesWithItsCaller(t *testing.T) {
	key := ownPrefix(t)
	must(client.Put(ctx, key, []byte("a")))
	is(t, client.Transact(ctx, func(tx *distrikv.Tx) error {
		value := must(tx.Get(ctx, key))
		tx.Put(key+"copy", value)
		value[0] = 'b'
		equal(t, string(must(tx.Get(ctx, key))), "a")
		is(t, errorOf(tx.Get(ctx, key+"missing")), distrikv.ErrNotFound)
		return nil
	}), nil)
	equal(t, string(must(client.Get(ctx, key+"copy")).Value), "a")
}

func TestATransactionFailsIfItsFunctionLeavesAReadPending(t *testing.T) {
	key := ownPrefix(t)
	must(client.Put(ctx, key+"stock", []byte("1")))
	asked, ended := make(chan struct{}), make(chan error)
	node := newFakeNode(t, func(w http.ResponseWriter, r *http.Request) { close(asked); hang(w, r) }, forward) // the retry comes much later
	is(t, newClient(t, distrikv.Config{Timeout: 8 * time.Second}, node.URL).Transact(ctx, func(tx *distrikv.Tx) error {
		tx.Put(key+"order", nil)
		go func() {
			_, err := tx.Get(ctx, key+"stock")
			tx.Put(key+"stock", []byte("0"))
			ended <- err
		}()
		<-asked
		return nil
	}), distrikv.ErrBadRequest)
	is(t, <-ended, distrikv.ErrBadRequest)
	equal(t, must(client.Count(ctx, key)), 1)
}

func TestAWriteAfterTheCommitPanics(t *testing.T) {
	var kept *distrikv.Tx
	is(t, client.Transact(ctx, func(tx *distrikv.Tx) error { kept = tx; return nil }), nil)
	defer func() { is(t, recover().(error), distrikv.ErrBadRequest) }()
	kept.Delete("k")
}

func TestAnEmptyKeyOrIDDeletesNothing(t *testing.T) {
	key := ownPrefix(t)
	queue := client.Queue(key + "q")
	must(queue.Add(ctx, nil))
	is(t, must(queue.Take(ctx)).SetAside(ctx, ""), nil)
	for _, c := range []*distrikv.Client{client, newClient(t, distrikv.Config{DisableStream: true}, nodeURL)} {
		for _, err := range []error{errorOf(c.Delete(ctx, "")), errorOf(c.DeleteAll(ctx, "")), errorOf(c.Queue("").DropAll(ctx)),
			errorOf(c.Queue(key).DropAll(ctx)), queue.Drop(ctx, ""), queue.Revive(ctx, "")} {
			is(t, err, distrikv.ErrBadRequest)
		}
	}
	equal(t, must(queue.Status(ctx)).Dead, 1)
}

func TestALostLockCancelsTheWork(t *testing.T) {
	key, stopped := ownPrefix(t), errors.New("stopped")
	for _, result := range []error{nil, stopped} {
		err := client.WithLock(within(t, patience), key, func(guarded context.Context, _ *distrikv.Lock) error {
			must(client.Delete(ctx, key))
			<-guarded.Done()
			is(t, guarded.Err(), context.Canceled)
			return result
		})
		is(t, err, distrikv.ErrLockLost)
		equal(t, errors.Is(err, stopped), result != nil)
	}
}

func TestAnUnfinishedUpdateIsNoLoss(t *testing.T) {
	key := ownPrefix(t)
	for i := 0; i < 50; i++ {
		is(t, client.WithLock(within(t, patience), key, func(_ context.Context, lock *distrikv.Lock) error {
			go lock.Update(ctx, []byte("progress"))
			time.Sleep(time.Duration(i) * 10 * time.Microsecond)
			return nil
		}), nil)
	}
}

func TestALossThatOnlyTheReleaseFindsFailsTheWork(t *testing.T) {
	key := ownPrefix(t)
	for i := 0; i < 20; i++ { // the holder's wait for its key often reports the loss first
		is(t, client.WithLock(within(t, patience), key, func(context.Context, *distrikv.Lock) error {
			return errorOf(client.Delete(ctx, key))
		}), distrikv.ErrLockLost)
	}
}

func TestALockOutlivesItsContextAndIsReleasedWithIt(t *testing.T) {
	key := ownPrefix(t)
	short, cancel := context.WithCancel(ctx)
	lock := must(client.Lock(short, key, distrikv.TTL(time.Hour)))
	cancel()
	is(t, errorOf(client.Lock(within(t, 200*time.Millisecond), key, distrikv.TTL(time.Hour))), context.DeadlineExceeded)
	is(t, lock.Err(), nil)
	_ = lock.Unlock(short) // it may return before the release is complete
	next := must(client.Lock(within(t, patience), key))
	equal(t, lock.Token().Before(next.Token()), true)
	is(t, next.Unlock(ctx), nil)
}

func TestCloseEndsEverythingAndLeavesNoGoroutine(t *testing.T) {
	pprof.Do(ctx, pprof.Labels("owner", "closed-client"), func(context.Context) { // new goroutines inherit the label
		c, key := newClient(t, distrikv.Config{}, nodeURL), fmt.Sprint(t.Name(), time.Now().UnixNano())
		lock, watch, done := must(c.Lock(ctx, key)), must(c.Watch(ctx, key)), make(chan error)
		must(c.Watch(ctx, key)) // nobody reads it
		must(c.Get(ctx, key))   // it opens a stream
		go func() { done <- errorOf(c.Wait(ctx, key, lock.Token())) }()
		go func() { done <- errorOf(c.Lock(ctx, key)) }()
		go func() { watch.Next(); done <- watch.Err() }()
		time.Sleep(100 * time.Millisecond) // most likely they wait by now
		c.Close()
		<-lock.Context().Done()
		for _, err := range []error{<-done, <-done, <-done, lock.Err(), errorOf(c.Get(ctx, key))} {
			is(t, err, distrikv.ErrClosed)
		}
	})
	eventually(t, "the client's goroutines have ended", func() bool {
		var profile bytes.Buffer
		is(t, pprof.Lookup("goroutine").WriteTo(&profile, 1), nil)
		return !strings.Contains(profile.String(), "closed-client")
	})
}

func TestATransactionOnOneKeyIsAGetAndAConditionalPut(t *testing.T) {
	key := ownPrefix(t)
	node := newFakeNode(t, func(w http.ResponseWriter, r *http.Request) {
		body := must(io.ReadAll(r.Body))
		if bytes.Contains(body, []byte(`"atomic":true`)) {
			t.Errorf("got the batch %s", body)
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		forward(w, r)
	})
	extend := func(c *distrikv.Client, meanwhile func(), opts ...distrikv.Option) error {
		return c.Transact(ctx, func(tx *distrikv.Tx) error {
			value, _ := tx.Get(ctx, key)
			meanwhile()
			tx.Put(key, append(value, 'x'), opts...)
			return nil
		})
	}
	for _, c := range []*distrikv.Client{client, newClient(t, distrikv.Config{AtMostOnce: true}, node.URL)} {
		changes := []distrikv.Op{distrikv.OpPut(key, nil), distrikv.OpDelete(key), distrikv.OpPut(key, []byte("a"))}
		must(client.Delete(ctx, key))
		is(t, extend(c, func() {
			if len(changes) > 0 {
				must(client.Do(ctx, changes[0]))
				changes = changes[1:]
			}
		}), nil)
		equal(t, string(must(client.Get(ctx, key)).Value), "ax")
	}
	var failure *distrikv.Error
	equal(t, errors.As(extend(client, func() {}, distrikv.WithLease("1-1-1-60000")), &failure), true)
	equal(t, fmt.Sprint(failure.Code, failure.Index), fmt.Sprint(distrikv.ErrLeaseEnded, 0))
}
