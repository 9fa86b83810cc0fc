package distrikv_test

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"distrikv"
)

func TestALeasesAliveContextEndsWithoutAnyAnswer(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, answer(201, "id"), answer(204, ""))
	lease := must(newClient(t, distrikv.Config{}, node.URL).Lease(ctx, 5*time.Second))
	var alive context.Context
	isRenewed := func() bool { alive = lease.AliveContext(); return alive.Err() == nil }
	eventually(t, "the lease is trusted", isRenewed)
	node.isFrozen.Store(true)
	eventually(t, "the context ends", func() bool { return alive.Err() != nil })
	is(t, lease.Context().Err(), nil)
	node.isFrozen.Store(false)
	eventually(t, "the lease is trusted again", isRenewed)
	is(t, lease.Revoke(ctx), nil)
	is(t, alive.Err(), context.Canceled)
}

func TestAFencedWriteReportsOnlyARealLoss(t *testing.T) {
	key := ownPrefix(t)
	node := newFakeNode(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && r.URL.Query().Has("wait") { // so the holder does not notice the loss
			hang(w, r)
			return
		}
		forward(w, r)
	})
	lock := must(newClient(t, distrikv.Config{}, node.URL).Lock(ctx, key, distrikv.TTL(time.Hour)))
	stale := lock.Check()
	is(t, lock.Update(ctx, []byte("new")), nil)
	for _, ops := range [][]distrikv.Op{{stale}, {lock.Check(), distrikv.OpPut(key+"data", nil, distrikv.IfExists())}} {
		_, err := client.Atomic(ctx, ops)
		is(t, err, distrikv.ErrConditionFailed)
		equal(t, errors.Is(err, distrikv.ErrLockLost), false)
	}
	for _, loss := range []distrikv.Op{distrikv.OpDelete(key), distrikv.OpPut(key, nil)} {
		must(client.Do(ctx, loss))
		is(t, errorOf(client.Atomic(ctx, []distrikv.Op{lock.Check(), distrikv.OpPut(key+"data", nil)})), distrikv.ErrConditionFailed, distrikv.ErrLockLost)
		is(t, client.Transact(ctx, func(tx *distrikv.Tx) error { tx.Add(lock.Check()); return nil }), distrikv.ErrConditionFailed, distrikv.ErrLockLost)
	}
}

func TestALockTakesFiveRequestsAndItsReleaseAnswersItsWait(t *testing.T) {
	t.Parallel()
	const locks = 5
	waiting, deleted, ended := make(chan bool), make(chan bool), make(chan bool, 1)
	var isAnswered atomic.Bool
	wait := func(w http.ResponseWriter, r *http.Request) {
		waiting <- true
		select {
		case <-deleted:
			refuse(404, "not_found")(w, r)
		case <-r.Context().Done():
			ended <- true
		}
	}
	node := newFakeNode(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodGet:
			wait(w, r)
		case r.Method != http.MethodDelete:
			answer(201, "id")(w, r)
		case r.URL.Path == "/v1/leases/id" || !isAnswered.Load():
			answer(204, "")(w, r)
		default:
			select {
			case deleted <- true:
			case <-ended:
				t.Error("the wait was cancelled before the release")
			}
			answer(204, "")(w, r)
		}
	})
	c := newClient(t, distrikv.Config{}, node.URL)
	for i := 1; i <= locks; i++ {
		isAnswered.Store(i < locks)
		lock := must(c.Lock(ctx, "k", distrikv.TTL(time.Hour)))
		<-waiting
		is(t, lock.Unlock(ctx), nil)
		is(t, lock.Context().Err(), context.Canceled)
	}
	<-ended // the last wait has had no answer
	equal(t, node.requests.Load(), 5*locks)
}

func TestABriefLockNeedsNoWait(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, forward)
	c := newClient(t, distrikv.Config{}, node.URL)
	eventually(t, "a lock takes four requests", func() bool {
		before := node.requests.Load()
		lock := must(c.Lock(ctx, t.Name(), distrikv.TTL(time.Hour)))
		time.Sleep(10 * time.Millisecond)
		is(t, lock.Unlock(ctx), nil)
		return node.requests.Load() == before+4
	})
}
