package distrikv_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"testing"
	"time"
)

// A fakeNode answers each request with its next handler, and repeats the last one. Probes do not count as requests.
// It always reports the real node's topology, and refuses the stream.
type fakeNode struct {
	*httptest.Server
	requests, probes atomic.Int32
	isFrozen         atomic.Bool
}

func newFakeNode(t *testing.T, script ...http.HandlerFunc) *fakeNode {
	n := &fakeNode{}
	n.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/topology" {
			forward(w, r)
			return
		}
		if r.URL.Path == "/v1/stream" {
			http.NotFound(w, r)
			return
		}
		handler := script[len(script)-1]
		if r.URL.Path == "/healthz" {
			n.probes.Add(1)
			handler = answer(200, "ok")
		} else if count := int(n.requests.Add(1)); count < len(script) {
			handler = script[count-1]
		}
		if n.isFrozen.Load() {
			handler = hang
		}
		handler(w, r)
	}))
	t.Cleanup(n.Close)
	return n
}

func answer(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("ETag", `"1-1"`)
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	}
}

func refuse(status int, code string) http.HandlerFunc {
	return answer(status, fmt.Sprintf(`{"error":{"code":%q,"message":"refused"}}`, code))
}

func hang(_ http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	<-r.Context().Done()
}

const trickledBytes = 90

// trickle answers over nine seconds.
func trickle(w http.ResponseWriter, r *http.Request) {
	answer(200, "")(w, r)
	for i := 0; i < trickledBytes && r.Context().Err() == nil; i++ {
		fmt.Fprint(w, "x")
		w.(http.Flusher).Flush()
		time.Sleep(100 * time.Millisecond)
	}
}

// forward asks the real node.
func forward(w http.ResponseWriter, r *http.Request) {
	httputil.NewSingleHostReverseProxy(must(url.Parse(nodeURL))).ServeHTTP(w, r)
}

func loseReply(_ http.ResponseWriter, r *http.Request) {
	forward(httptest.NewRecorder(), r)
	panic(http.ErrAbortHandler)
}
