package distrikv_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"distrikv"
)

type tenantKey struct{}

// observed returns a client, and a function that returns the calls since its last use, as "tenant operation attempts".
func observed(t *testing.T, nodes ...string) (*distrikv.Client, func() []string) {
	var mu sync.Mutex
	var calls []string
	c := newClient(t, distrikv.Config{OnCall: func(ctx context.Context, call distrikv.CallInfo) {
		mu.Lock()
		defer mu.Unlock()
		calls = append(calls, fmt.Sprint(ctx.Value(tenantKey{}), " ", call.Operation, " ", call.Attempts))
	}}, nodes...)
	return c, func() (seen []string) {
		mu.Lock()
		defer mu.Unlock()
		seen, calls = calls, nil
		return seen
	}
}

func asTenant(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, tenantKey{}, name)
}

func TestTheHookSeesACallOfSeveralRequestsOnce(t *testing.T) {
	key, ada := ownPrefix(t)+"k", asTenant(ctx, "ada")
	c, calls := observed(t, nodeURL)
	is(t, c.WithLock(ada, key, func(ctx context.Context, lock *distrikv.Lock) error {
		is(t, errorOf(c.TryLock(asTenant(ctx, "bob"), key)), distrikv.ErrConditionFailed)
		return lock.Update(ctx, nil)
	}, distrikv.TTL(time.Hour)), nil)
	must(c.Queue(key).Add(ada, nil, distrikv.IdempotencyKey(key)))
	is(t, must(c.Queue(key).TryTake(ada)).Finish(ada, distrikv.OpPut(key, nil)), nil)
	is(t, c.Transact(ada, func(tx *distrikv.Tx) error { must(tx.Get(ada, key)); return errorOf(tx.Get(ada, key)) }), nil)
	equal(t, calls(), []string{"ada lock 1", "bob lock 1", "ada put 1", "ada unlock 1", "ada queue_add 1", "ada queue_take 1",
		"ada queue_finish 1", "ada atomic_batch 1"})
}

func TestTheHookCountsOnlyAttemptsThatWereMade(t *testing.T) {
	key, ada := ownPrefix(t)+"k", asTenant(ctx, "ada")
	c, calls := observed(t, newFakeNode(t, refuse(503, "unavailable"), refuse(429, "overloaded"), forward).URL)
	must(c.Put(ada, key, nil))
	is(t, errorOf(c.Put(ada, key, nil, distrikv.TTL(0))), distrikv.ErrBadRequest)
	is(t, c.Scan(ada, key, distrikv.IfExists()).Err(), distrikv.ErrBadRequest)
	equal(t, calls(), []string{"ada put 3", "ada put 0", "ada scan 0"})
}

func TestTheHookCountsWhatNetHTTPResends(t *testing.T) {
	key, ada := ownPrefix(t)+"k", asTenant(ctx, "ada")
	c, calls := observed(t, newFakeNode(t, forward, loseReply, forward, loseReply, forward).URL)
	must(c.Put(ada, key, nil))
	must(c.Put(ada, key, nil))
	must(c.Get(ada, key))
	equal(t, calls(), []string{"ada put 1", "ada put 2", "ada get 2"})
}

func TestAWorkersRequestsHaveTheContextOfWork(t *testing.T) {
	c, calls := observed(t, nodeURL)
	name := ownPrefix(t) + "q"
	must(client.Batch(ctx, []distrikv.Op{client.Queue(name).OpAdd(nil), client.Queue(name).OpAdd(nil)}))
	working, stop := context.WithCancel(asTenant(ctx, "work"))
	defer stop()
	var tenants []any
	is(t, c.Queue(name).Work(working, func(ctx context.Context, job *distrikv.Job) error {
		if tenants = append(tenants, ctx.Value(tenantKey{})); len(tenants) == 1 {
			return job.Finish(asTenant(ctx, "ada"))
		}
		stop()
		return nil
	}, longHold), nil)
	equal(t, tenants, []any{"work", "work"})
	equal(t, calls(), []string{"work queue_take 1", "ada queue_finish 1", "work queue_take 1", "work queue_finish 1"})
}

func TestEachFailureOfABatchNamesItsOwnOperation(t *testing.T) {
	key := ownPrefix(t)
	must(client.Put(ctx, key+"text", []byte("text")))
	results, _ := client.Batch(ctx, []distrikv.Op{distrikv.OpIncrement(key+"text", 1), distrikv.OpDelete(key+"none", distrikv.IfExists())})
	for i, want := range []string{"increment", "delete"} {
		var failure *distrikv.Error
		equal(t, errors.As(results[i].Err, &failure), true)
		equal(t, failure.Key, results[i].Key)
		equal(t, failure.Error(), fmt.Sprintf("distrikv: %s %q: %s", want, failure.Key, failure.Message))
	}
	equal[error](t, errorOf(client.Get(ctx, key+"none")), distrikv.ErrNotFound) // programs compare it with ==
}

func TestPrintedSettingsAndClientsHideTheToken(t *testing.T) {
	secret := strings.Repeat("5e", 20)
	token := "dkv_" + secret
	c := newClient(t, distrikv.Config{Token: token}, "https://localhost:1")
	printed := []any{c, c.Queue("q"), errorOf(c.JobOf(token))}
	for _, node := range []string{"https://shop:" + secret + "@localhost", "https://localhost/?token=" + secret, "https://localhost/" + token, token} {
		config := distrikv.Config{Nodes: []string{node}, Token: token, Credentials: token}
		printed = append(printed, config, &config, c.SetNodes(node))
	}
	for _, value := range printed {
		if text := fmt.Sprintf("%v %+[1]v %#[1]v %[1]s", value); value == nil || strings.Contains(text, secret) {
			t.Errorf("got %s", text)
		}
	}
	must(json.Marshal(distrikv.Config{OnCall: func(context.Context, distrikv.CallInfo) {}})) // programs store their settings
}

func TestJSONThatDoesNotFitItsTypeIsNotQuoted(t *testing.T) {
	key := ownPrefix(t) + "k"
	must(client.PutJSON(ctx, key, []int{1, 4242}, distrikv.ContentType("application/geo+json")))
	equal(t, must(client.Get(ctx, key)).ContentType, "application/geo+json")
	partial, err := distrikv.GetJSON[[]int8](ctx, client, key)
	is(t, err, distrikv.ErrInvalidJSON)
	equal(t, partial, nil)
	equal(t, err.Error(), fmt.Sprintf("distrikv: get %q: the JSON value does not fit the type []int8", key))
	must(client.PutJSON(ctx, key+"2", nil))
	must(client.Put(ctx, key, nil))
	equal(t, must(client.Get(ctx, key)).ContentType, "") // calls without options share theirs
}
