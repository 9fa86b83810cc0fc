package distrikv

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"time"
)

// scriptedProbes has a channel for each host. A probe stays open until it receives whether it is answered.
type scriptedProbes map[string]chan bool

func (p scriptedProbes) RoundTrip(r *http.Request) (*http.Response, error) {
	if !<-p[r.URL.Host] {
		return nil, errors.New("no answer")
	}
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
}

func TestANodeIsSilentAloneOnlyIfItRefusedOrAnotherAnsweredDuringItsProbe(t *testing.T) {
	probes := scriptedProbes{"a": make(chan bool), "b": make(chan bool)}
	s := newNodeSet(context.Background(), probes, time.Minute)
	if err := s.setURLs([]string{"http://a", "http://b"}); err != nil {
		t.Fatal(err)
	}
	a, b := s.all[0], s.all[1]
	begin := func(nodes ...*node) {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, n := range nodes {
			n.probedAt = time.Time{}
			s.probeLocked(n, probeInterval)
		}
	}
	end := func(n *node, isAnswered bool) {
		probes[n.url.Host] <- isAnswered
		for isOpen := true; isOpen; time.Sleep(time.Millisecond) {
			s.mu.Lock()
			if isOpen = n.probing; !isOpen {
				n.probedAt = time.Now().Add(time.Hour) // only begin starts the next one
			}
			s.mu.Unlock()
		}
	}
	failAfter := func(n *node, elapsed time.Duration) {
		s.mu.Lock()
		n.probedAt = time.Now().Add(-elapsed)
		s.mu.Unlock()
		end(n, false)
	}
	timeOut := func(n *node) { failAfter(n, s.probeTimeout) }

	begin(a, b)
	end(b, true)
	timeOut(a)
	if !s.isSilentAlone(a) {
		t.Error("a frozen node is not silent alone")
	}

	begin(a, b)
	timeOut(b)
	timeOut(a)
	begin(b)
	end(b, true)
	if s.isSilentAlone(a) {
		t.Error("a node is silent alone after a stall of the whole link")
	}

	begin(a, b)
	failAfter(a, time.Second)
	end(b, true)
	if s.isSilentAlone(a) {
		t.Error("a transport's own timeout counts as a refusal")
	}

	begin(a, b)
	failAfter(a, -time.Hour) // at once, however busy the machine is
	end(b, true)
	if !s.isSilentAlone(a) {
		t.Error("a node that refuses connections is not silent alone")
	}
}
