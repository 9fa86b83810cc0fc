package distrikv_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"distrikv"
)

// countingPlain returns a context with a deadline, which counts its plain requests.
func countingPlain(t *testing.T) (context.Context, *atomic.Int32) {
	var count atomic.Int32
	return httptrace.WithClientTrace(within(t, time.Hour), &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { count.Add(1) }}), &count
}

var versionsAndTimes = regexp.MustCompile(`\b[1-9]\d*-\d+\b|TTL:[1-9]\S*`)

// story runs each operation alone, in a batch and in an atomic one. It describes the outcomes without keys, versions and times.
func story(ctx context.Context, c *distrikv.Client, prefix, lease string) (lines []string) {
	note := func(result any, err error) {
		failure := &distrikv.Error{}
		errors.As(err, &failure)
		line := strings.ReplaceAll(fmt.Sprintf("%+v %T %v %q %v %d", result, err, err, failure.Code, failure.Version, failure.Index), prefix, "")
		lines = append(lines, versionsAndTimes.ReplaceAllString(line, "some"))
	}
	for _, way := range []string{"alone", "batch", "atomic"} {
		for _, op := range storyOps(prefix+way, lease) {
			for _, op := range []distrikv.Op{op, distrikv.OpGet(prefix + way)} {
				ops := []distrikv.Op{op, distrikv.OpDelete(prefix + "none")}
				if len(lines)%2 == 1 { // the get
					ops[1] = distrikv.OpGet(prefix + "none")
				}
				switch way {
				case "alone":
					note(c.Do(ctx, op))
				case "batch":
					note(c.Batch(ctx, ops))
				default:
					note(c.Atomic(ctx, ops))
				}
			}
		}
	}
	return lines
}

func storyOps(key, lease string) []distrikv.Op {
	const year = 365 * 24 * time.Hour
	put := func(value string, opts ...distrikv.Option) distrikv.Op {
		return distrikv.OpPut(key, []byte(value), opts...)
	}
	return []distrikv.Op{
		distrikv.OpDelete(key), distrikv.OpTouch(key, distrikv.TTL(time.Hour)), put("", distrikv.IfExists()), put("\xff\x00", distrikv.TTL(time.Hour)),
		distrikv.OpIncrement(key, 1), put("", distrikv.IfMissing()), put("", distrikv.KeepTTL()), distrikv.OpTouch(key), distrikv.OpTouch(key, distrikv.KeepTTL()),
		distrikv.OpTouch(key, distrikv.TTL(distrikv.Forever)), put("", distrikv.TTL(60*year)), put("", distrikv.TTL(200*year)),
		put("", distrikv.WithLease(lease)), put("", distrikv.WithLease("none")), put("", distrikv.WithLease("1-1-1-60000")), put("", distrikv.WithLease("1-1-1-1")),
		put("", distrikv.ContentType("none")), put("", distrikv.ContentType("application/x-www-form-urlencoded")), put("5", distrikv.ContentType("text/plain")),
		distrikv.OpIncrement(key, -7), distrikv.OpIncrement(key, 9, distrikv.Max(6)), distrikv.OpIncrement(key, 1, distrikv.Min(1), distrikv.Max(0)),
		distrikv.OpCheck(key, distrikv.IfMissing()), distrikv.OpCheck(key, distrikv.Option{}), distrikv.OpCheckPrefix(key, distrikv.Version{}),
		distrikv.OpDelete(key, distrikv.IfMissing()), distrikv.OpDelete(key, distrikv.IfValue([]byte("6"))), distrikv.OpDelete(key, distrikv.IfExists()),
		distrikv.OpIncrement(key, 1, distrikv.TTL(time.Hour)), distrikv.OpPut(key+strings.Repeat("x", 500), nil), distrikv.OpPut("", nil),
		distrikv.OpPut("\xff\xffdkv\xffa", nil), distrikv.OpPut("\xff\xffdkv\xfftype", nil),
	}
}

func TestTheStreamHasTheResultsOfPlainRequests(t *testing.T) {
	prefix, lease := ownPrefix(t), must(client.Lease(ctx, time.Hour))
	defer lease.Revoke(ctx)
	counting, plain := countingPlain(t)
	got := story(counting, client, prefix+"s/", lease.ID())
	equal(t, int(plain.Load()) < len(got)/4, true)
	for i, want := range story(ctx, newClient(t, distrikv.Config{DisableStream: true}, nodeURL), prefix+"p/", lease.ID()) {
		if got[i] != want {
			t.Errorf("step %d:\ngot  %s\nwant %s", i, got[i], want)
		}
	}
}

func TestSmallCallsNeedNoPlainRequest(t *testing.T) {
	prefix := ownPrefix(t)
	counting, plain := countingPlain(t)
	var session distrikv.Session
	together(100, func(i int) {
		key := fmt.Sprint(prefix, i)
		must(client.Put(counting, key, make([]byte, 8000), distrikv.InSession(&session)))
		must(client.GetMany(counting, []string{key, "ready"}, distrikv.FromReplica(), distrikv.InSession(&session)))
		must(client.Queue(prefix+"jobs").Add(counting, nil))
		must(0, client.Transact(counting, func(tx *distrikv.Tx) error { tx.Put(key+"copy", must(tx.Get(counting, key))); return nil }))
	})
	equal(t, plain.Load(), 0)
	equal(t, session.String() != "new", true)
}

func TestLargeCallsAndSomeSettingsUsePlainRequests(t *testing.T) {
	key := ownPrefix(t) + "k"
	for _, size := range []int{16<<10 - len(key), 20 << 10, 100 << 10} {
		counting, plain := countingPlain(t)
		must(client.Put(counting, key, make([]byte, size)))
		equal(t, len(must(client.Get(counting, key)).Value), size)
		equal(t, int(plain.Load()), 1+size/(64<<10))
	}
	for _, config := range []distrikv.Config{{DisableStream: true}, {SkipClusterCheck: true}, {Transport: &http.Transport{}}} {
		counting, plain := countingPlain(t)
		must(newClient(t, config, nodeURL).Put(counting, key, nil))
		equal(t, plain.Load(), 1)
	}
}

func TestAWriteCountsOnceOverTheStreamAndAPlainRequest(t *testing.T) {
	key := ownPrefix(t) + "k"
	for _, c := range []*distrikv.Client{client, newClient(t, distrikv.Config{DisableStream: true}, nodeURL), client} {
		equal(t, must(c.Increment(ctx, key, 1, distrikv.IdempotencyKey(key))), 1)
		ops := []distrikv.Op{distrikv.OpPut(key+"a", nil, distrikv.ContentType("a/b")), distrikv.OpIncrement(key+"b", 1)}
		equal(t, must(c.Batch(ctx, ops, distrikv.IdempotencyKey(key+"batch")))[1].Counter, 1)
		equal(t, must(c.Atomic(ctx, ops, distrikv.IdempotencyKey(key+"atomic")))[1].Counter, 2)
	}
}

func TestARefusedUpgradeIsNotRepeatedSoon(t *testing.T) {
	key := ownPrefix(t) + "k"
	hangUp := func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }
	strip := func(w http.ResponseWriter, r *http.Request) { r.Header.Del("Upgrade"); forward(w, r) }
	for _, refusal := range []http.HandlerFunc{hangUp, strip, answer(200, "<html>"), answer(101, ""), refuse(403, "forbidden")} {
		var upgrades atomic.Int32
		refusal, started := refusal, time.Now()
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/v1/stream" {
				forward(w, r)
				return
			}
			upgrades.Add(1)
			refusal(w, r)
		}))
		c := newClient(t, distrikv.Config{AtMostOnce: true}, proxy.URL)
		for round := 0; round < 3; round++ {
			together(5, func(int) { must(c.Put(ctx, key, nil)) })
		}
		atMostPerSecond(t, "upgrades", upgrades.Load(), started, 1, 0.1)
		proxy.Close()
	}
}

func TestInterimResponsesPrecedeTheTopologyAndTheUpgrade(t *testing.T) {
	key := ownPrefix(t) + "k"
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusEarlyHints)
		w.WriteHeader(http.StatusEarlyHints)
		forward(w, r)
	}))
	defer proxy.Close()
	c := newClient(t, distrikv.Config{}, proxy.URL)
	eventually(t, "a put uses the stream", func() bool {
		counting, plain := countingPlain(t)
		must(c.Put(counting, key, nil))
		return plain.Load() == 0
	})
	equal(t, must(c.Count(ctx, key)), 1)
}

// It is not parallel, because it counts for the whole process.
func TestAnOrdinaryCallAllocatesLittle(t *testing.T) {
	limited := within(t, time.Hour)
	eventually(t, "a get takes few allocations", func() bool { return testing.AllocsPerRun(100, func() { must(client.Get(limited, "ready")) }) <= 10 })
}
