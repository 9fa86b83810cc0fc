package distrikv_test

import (
	"context"
	"errors"
	"net/http"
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
