package distrikv_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"distrikv"
)

func TestAProxyThatCleansPathsChangesNoKey(t *testing.T) {
	prefix := ownPrefix(t)
	proxy := newFakeNode(t, func(w http.ResponseWriter, r *http.Request) {
		r.URL.Path, r.URL.RawPath = path.Clean(r.URL.Path), ""
		forward(w, r)
	})
	c := newClient(t, distrikv.Config{AtMostOnce: true}, proxy.URL)
	must(c.Increment(ctx, prefix, 1)) // before the client knows the proxy
	equal(t, must(client.Delete(ctx, prefix)), true)
	for _, name := range []string{"https://shop.test/a", "ada/../bob", "a/./b", "a/"} {
		key := prefix + name
		must(c.Put(ctx, key, []byte("1")))
		equal(t, must(c.Increment(ctx, key, 1)), 2)
		version := must(c.Touch(ctx, key, distrikv.TTL(distrikv.Forever)))
		equal(t, must(c.Get(ctx, key)), must(client.Get(ctx, key)))
		is(t, errorOf(c.TryLock(ctx, key, distrikv.TTL(time.Hour))), distrikv.ErrConditionFailed)

		time.AfterFunc(100*time.Millisecond, func() { _, _ = c.Delete(ctx, key, distrikv.IfVersion(version)) })
		lock := must(c.Lock(within(t, patience), key, distrikv.TTL(time.Hour)))
		equal(t, must(client.Get(ctx, key)).Version, lock.Token())
		time.AfterFunc(100*time.Millisecond, func() { _ = lock.Unlock(ctx) })
		is(t, errorOf(c.Wait(within(t, patience), key, lock.Token())), distrikv.ErrNotFound)
	}
	equal(t, must(client.Count(ctx, prefix)), 0)
}

func TestKeysStayInPathsThatArriveUnchanged(t *testing.T) {
	key := ownPrefix(t) + "a//b"
	node := newFakeNode(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/batch" {
			t.Error("the client sent a batch")
		}
		forward(w, r)
	})
	is(t, errorOf(newClient(t, distrikv.Config{}, node.URL).Put(ctx, key, nil)), nil)
}

func TestFragileKeysPassAProxyThatAllowsOnlyGetsOfTheirPrefix(t *testing.T) {
	prefix := ownPrefix(t)
	for key, mergesSlashes := range map[string]bool{"/" + prefix + "db": false, prefix: true} {
		key, mergesSlashes := key, mergesSlashes
		proxy := newFakeNode(t, answer(502, "a proxy's page"), func(w http.ResponseWriter, r *http.Request) {
			if r.Method != http.MethodGet || !strings.HasPrefix(r.URL.Path, "/v1/kv/"+key) {
				t.Error("the client sent", r.Method, r.URL)
			}
			if mergesSlashes { // as nginx does
				r.URL.Path, r.URL.RawPath = strings.ReplaceAll(r.URL.Path, "//", "/"), ""
			}
			forward(w, r)
		})
		version, c := must(client.Put(ctx, key, nil)), newClient(t, distrikv.Config{}, proxy.URL)
		equal(t, must(c.Get(ctx, key)).Version, version)
		equal(t, must(c.Wait(ctx, key, distrikv.Version{})).Version, version)
	}
}

func TestAFragileCounterPassesAProxyThatRefusesBatches(t *testing.T) {
	key := ownPrefix(t)
	proxy := newFakeNode(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/batch" {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		forward(w, r)
	})
	equal(t, must(newClient(t, distrikv.Config{}, proxy.URL).Increment(ctx, key, 1)), 1)
}

func TestAProxyThatDropsTheTopologyNeedsAnOption(t *testing.T) {
	t.Parallel()
	proxy := nodeWithTopology(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	c := newClient(t, distrikv.Config{Timeout: time.Second}, proxy)
	eventually(t, "the error names the route and the option", func() bool {
		text := fmt.Sprint(errorOf(c.Get(ctx, "k")))
		return strings.Contains(text, "/v1/topology") && strings.Contains(text, "SkipClusterCheck")
	})
	is(t, errorOf(newClient(t, distrikv.Config{SkipClusterCheck: true}, proxy).Put(ctx, "k", nil)), nil)
}

// As behind a TCP balancer: the put's node freezes, before or after it has forwarded it, and others answer the probes.
func TestAWaiterGetsItsLockAlthoughItsPutIsNeverAnswered(t *testing.T) {
	prefix := ownPrefix(t)
	for _, isForwarded := range []bool{false, true} {
		isForwarded, key := isForwarded, fmt.Sprint(prefix, isForwarded)
		var hasFrozen atomic.Bool
		balancer := newFakeNode(t, func(w http.ResponseWriter, r *http.Request) {
			if r.Method != http.MethodPut || hasFrozen.Swap(true) {
				forward(w, r)
				return
			}
			if isForwarded {
				forward(httptest.NewRecorder(), r)
			}
			hang(w, r)
		})
		c := newClient(t, distrikv.Config{Timeout: 5 * time.Minute}, balancer.URL) // the put is not overdue during the test
		var lock atomic.Pointer[distrikv.Lock]
		go func() { taken, _ := c.Lock(ctx, key, distrikv.TTL(time.Hour)); lock.Store(taken) }()
		eventually(t, "the waiter has the lock", func() bool { return lock.Load() != nil })
		equal(t, must(client.Get(ctx, key)).Version, lock.Load().Token())
	}
}
