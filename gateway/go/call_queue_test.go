package distrikv_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"distrikv"
)

// putAtOnce returns the errors of concurrent puts of 1 MiB.
func putAtOnce(c *distrikv.Client, count int) []error {
	done, errs := make(chan error), make([]error, count)
	for range errs {
		go func() { done <- errorOf(c.Put(ctx, "k", make([]byte, 1<<20))) }()
	}
	for i := range errs {
		errs[i] = <-done
	}
	return errs
}

func TestFewLargeUploadsShareASlowLink(t *testing.T) {
	t.Parallel()
	var running atomic.Int32
	node := newFakeNode(t, func(w http.ResponseWriter, r *http.Request) {
		defer running.Add(-1)
		if count := running.Add(1); count > 3 {
			t.Errorf("%d uploads run at once", count)
		}
		time.Sleep(2 * time.Second)
		_, _ = io.Copy(io.Discard, r.Body)
		answer(201, "")(w, r)
	})
	equal(t, putAtOnce(newClient(t, distrikv.Config{}, node.URL), 10), make([]error, 10))
}

func TestAnUploadThatWasTooSlowIsRepeatedAfterTheTimeout(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		time.Sleep(10 * time.Second)
		refuse(408, "timeout")(w, r)
	}, forward)
	c := newClient(t, distrikv.Config{Timeout: 10 * time.Second}, node.URL)
	is(t, errorOf(c.Put(ctx, t.Name(), make([]byte, 2<<20))), nil)
}

func TestADownloadThatWasTooSlowIsRepeatedAfterTheTimeout(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Length", "300000")
		trickle(w, r)
	}, answer(200, "whole"))
	entry, err := newClient(t, distrikv.Config{Timeout: 8 * time.Second}, node.URL).Get(ctx, "k")
	is(t, err, nil)
	equal(t, string(entry.Value), "whole")
}

func TestQueuedUploadsFailUnsentInAnOutage(t *testing.T) {
	t.Parallel()
	host, reservation := reserveHost()
	defer reservation.Close()
	c := newClient(t, distrikv.Config{Timeout: time.Second}, "http://"+host+":8080")
	errs := putAtOnce(c, 30)
	for _, err := range errs {
		is(t, err, distrikv.ErrUnavailable)
	}
	equal(t, strings.Contains(fmt.Sprint(errs), "the call was not sent"), true)
}

func TestAQueuedCallWaitsForATransferThatOutlastsTheTimeout(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, trickle, answer(200, ""))
	c := newClient(t, distrikv.Config{MaxCalls: 1, Timeout: 8 * time.Second}, node.URL)
	go c.Get(ctx, "large")
	eventually(t, "the first call is sent", func() bool { return node.requests.Load() > 0 })
	is(t, errorOf(c.Get(ctx, "small")), nil)
}

func TestAFullQueueDoesNotDelayAnUnlock(t *testing.T) {
	key, isFull := ownPrefix(t), make(chan struct{}, 1)
	node := newFakeNode(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/kv/stuck" {
			forward(w, r)
			return
		}
		isFull <- struct{}{}
		hang(w, r)
	})
	c := newClient(t, distrikv.Config{MaxCalls: 1, Timeout: 5 * time.Minute}, node.URL)
	lock := must(c.Lock(ctx, key, distrikv.TTL(time.Hour)))
	go c.Get(within(t, time.Hour), "stuck")
	<-isFull
	is(t, lock.Unlock(within(t, patience/3)), nil)
}
