package distrikv

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	avoidTime     = 10 * time.Second // after a failed request
	probeInterval = time.Second
	maxProbeBytes = 4096
)

// A node's fields, except url, are guarded by the mutex of its set.
type node struct {
	url        *url.URL
	avoidUntil time.Time
	silent     bool // its last probe got no answer
	probing    bool
	probedAt   time.Time
}

// A nodeSet chooses the node for each attempt. Only probes go to a silent node, unless no other is left.
type nodeSet struct {
	lifetime     context.Context
	transport    http.RoundTripper
	probeTimeout time.Duration
	hasAnswered  atomic.Bool // a node has, at any time; a proxy that reaches none does not count

	mu    sync.Mutex // guards the rest
	all   []*node
	token string
	last  uint64 // position of the last choice
}

func newNodeSet(lifetime context.Context, transport http.RoundTripper, patience time.Duration) *nodeSet {
	// A probe must end while its node is still avoided.
	timeout := smaller(larger(patience, probeInterval), avoidTime/2)
	return &nodeSet{lifetime: lifetime, transport: transport, probeTimeout: timeout, last: random() / 2}
}

func (s *nodeSet) setURLs(urls []string) error {
	if len(urls) == 0 {
		return newError(ErrBadRequest, "a client needs the URL of at least one node")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make([]*node, len(urls))
	for i, text := range urls {
		parsed, err := url.Parse(strings.TrimRight(text, "/"))
		if err != nil || parsed.Scheme != "http" && parsed.Scheme != "https" || parsed.Host == "" || strings.ContainsAny(text, "@?#,") {
			return newError(ErrBadRequest, "a node must be a URL such as http://127.0.0.2:8080, not %q", text)
		}
		all[i] = &node{url: parsed}
		for _, known := range s.all {
			if *known.url == *parsed {
				all[i] = known
			}
		}
	}
	return s.setLocked(all, s.token)
}

func (s *nodeSet) setToken(token string) error {
	token = strings.TrimSpace(token) // a token file ends with a newline
	if !isPrintableASCII(token) {
		return newError(ErrBadRequest, "a token must be printable ASCII")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.setLocked(s.all, token)
}

func (s *nodeSet) currentToken() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.token
}

func (s *nodeSet) setLocked(all []*node, token string) error {
	for _, n := range all {
		if token != "" && n.url.Scheme != "https" && n.url.Hostname() != "localhost" {
			return newError(ErrBadRequest, "a token needs an https URL, not %v", n.url)
		}
	}
	s.all, s.token = all, token
	return nil
}

// next takes the healthiest nodes in turn.
func (s *nodeSet) next(now time.Time) (chosen *node, token string) {
	const healthy, avoided, silent = 0, 1, 2
	s.mu.Lock()
	defer s.mu.Unlock()
	best, first, count := silent+1, s.last+1, uint64(len(s.all))
	for i := first; i < first+count && best != healthy; i++ {
		n, rank := s.all[i%count], healthy
		if n.silent {
			rank = silent
			s.probeLocked(n, probeInterval)
		} else if now.Before(n.avoidUntil) {
			rank = avoided
		}
		if rank < best {
			chosen, best, s.last = n, rank, i
		}
	}
	return chosen, s.token
}

// avoid prefers the other nodes for a while, and finds out whether this one is silent.
func (s *nodeSet) avoid(n *node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n.avoidUntil = time.Now().Add(avoidTime)
	if !n.silent {
		s.probeLocked(n, 0)
	}
}

// isAlive returns the result of the node's last probe, and starts the next one if it is due.
func (s *nodeSet) isAlive(n *node) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.probeLocked(n, probeInterval)
	return !n.silent
}

func (s *nodeSet) probeLocked(n *node, interval time.Duration) {
	if n.probing || time.Since(n.probedAt) < interval {
		return
	}
	n.probing = true
	go func() {
		answered := s.probe(n)
		s.mu.Lock()
		defer s.mu.Unlock()
		n.silent, n.probing, n.probedAt = !answered, false, time.Now()
	}()
}

func (s *nodeSet) probe(n *node) bool {
	ctx, cancel := context.WithTimeout(context.WithValue(s.lifetime, nodeKey{}, n), s.probeTimeout)
	defer cancel()
	request := http.Request{Method: http.MethodGet, URL: n.resolve("/healthz", "", ""), Header: http.Header{}}
	response, err := s.transport.RoundTrip(request.WithContext(ctx))
	if err != nil {
		return false
	}
	defer response.Body.Close()
	_, _ = io.CopyN(io.Discard, response.Body, maxProbeBytes) // so that the connection can be reused
	return true
}

// resolve appends a path without cleaning it. An empty escapedPath means that it needs no escapes.
func (n *node) resolve(path, escapedPath, query string) *url.URL {
	target := *n.url
	if escapedPath != "" {
		target.RawPath = n.url.EscapedPath() + escapedPath
	}
	target.Path += path
	target.RawQuery = query
	return &target
}
