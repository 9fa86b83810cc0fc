package distrikv

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	avoidTime        = 10 * time.Second // after a failed request
	probeInterval    = time.Second
	minProbeInterval = 100 * time.Millisecond
	// While a probe has been unanswered for this long, the other nodes are preferred.
	lateProbe = 50 * time.Millisecond
)

type node struct {
	url        *url.URL
	name       string // the URL as text
	address    string // its host and port
	isUnicode  bool   // its host name is, which only net/http can encode
	silentAt   *silentAddresses
	stream     atomic.Pointer[stream]   // the newest
	spare      atomic.Pointer[net.Conn] // that a stream has opened in vain
	dials      [poolCount]dialLimit
	unanswered atomic.Int32  // attempts of the call pool
	answers    atomic.Uint32 // that have ended a call
	pathChecks [fragileInside + 1]atomic.Pointer[error]

	// The mutex of its set guards the rest.
	avoidUntil  time.Time
	silent      bool // its last probe got no answer
	failedAlone bool // that probe was refused, or another node answered one while it was open
	probing     bool
	probedAt    time.Time // the start of the running probe, or the end of the last
}

func newNode(at *url.URL) *node {
	port := at.Port()
	if port == "" {
		port = map[string]string{"http": "80", "https": "443"}[at.Scheme]
	}
	n := &node{url: at, name: at.String(), address: net.JoinHostPort(strings.ToLower(at.Hostname()), port), silentAt: newSilentAddresses(at.Hostname())}
	n.isUnicode = !isPrintableASCII(n.address)
	for p := range n.dials {
		n.dials[p].running = make(chan struct{}, maxDials)
	}
	return n
}

// A login is a token, and the rule for nodes without TLS.
type login struct {
	token      string
	isFromFile bool
	allowsOpen bool // such nodes are used, without the token
}

func (l login) check(n *node) error {
	switch {
	case l.token == "" || l.allowsOpen || n.url.Scheme == "https" || n.url.Hostname() == "localhost":
		return nil
	case l.isFromFile:
		return newError(ErrBadRequest, "a token needs an https URL, not %v; if that node is not secured, connect without credentials, or set allow_open", n.url)
	}
	return newError(ErrBadRequest, "a token needs an https URL, not %v", n.url)
}

func (l login) tokenFor(n *node) string {
	if l.allowsOpen && n.url.Scheme != "https" {
		return ""
	}
	return l.token
}

// A nodeSet chooses the node for each attempt. Only probes go to a silent node, unless no other is left.
type nodeSet struct {
	lifetime     context.Context
	transport    http.RoundTripper
	probeTimeout time.Duration
	hasAnswered  atomic.Bool // a node has, at any time; a proxy that reaches none does not count

	mu             sync.Mutex // guards the rest
	all            []*node
	login          login
	last           uint64 // position of the last choice
	answeredProbes uint64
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
		if err != nil || parsed.Scheme != "http" && parsed.Scheme != "https" || parsed.Host == "" || strings.ContainsAny(text, "@?#,") ||
			issuedToken.MatchString(text) { // errors name the node
			return newError(ErrBadRequest, "a node must be a URL such as http://127.0.0.2:8080, not %q", printableURL(text))
		}
		all[i] = newNode(parsed)
		for _, known := range s.all {
			if *known.url == *parsed {
				all[i] = known
			}
		}
	}
	return s.setLocked(all, s.login)
}

func (s *nodeSet) setToken(token string) error {
	token = strings.TrimSpace(token) // a token file ends with a newline
	if !isPrintableASCII(token) {
		return newError(ErrBadRequest, "a token must be printable ASCII")
	}
	return s.setLogin(login{token: token})
}

func (s *nodeSet) setLogin(l login) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.setLocked(s.all, l)
}

func (s *nodeSet) tokenFor(n *node) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.login.tokenFor(n)
}

func (s *nodeSet) setLocked(all []*node, l login) error {
	for _, n := range all {
		if err := l.check(n); err != nil {
			return err
		}
	}
	s.all, s.login = all, l
	return nil
}

func (s *nodeSet) names() (names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range s.all {
		names = append(names, n.name)
	}
	return names
}

// next takes the healthiest node, and prefers any to the one that the call has just tried. Among equals it takes the
// least busy ones in turn, so a node that freezes cannot collect all turns before anybody notices.
// The preferred node, which may be nil, goes before them all while it is healthy.
func (s *nodeSet) next(now time.Time, justTried, preferred *node) (chosen *node, token string) {
	const healthy, avoided, late, tried, silent = 0, 1, 2, 3, 4
	s.mu.Lock()
	defer s.mu.Unlock()
	best, first, count := silent+1, s.last+1, uint64(len(s.all))
	for i := first; i < first+count; i++ {
		n, rank := s.all[i%count], healthy
		switch {
		case n.silent:
			rank = silent
			s.probeLocked(n, probeInterval)
		case n == justTried:
			rank = tried
		case n.probing && now.Sub(n.probedAt) > lateProbe:
			rank = late
		case now.Before(n.avoidUntil):
			rank = avoided
		}
		if rank == healthy && n == preferred {
			return n, s.login.tokenFor(n)
		}
		// A node that refuses at once looks idle, so this holds only for healthy ones.
		if rank < best || rank == healthy && n.unanswered.Load() < chosen.unanswered.Load() {
			chosen, best, s.last = n, rank, i
		}
	}
	return chosen, s.login.tokenFor(chosen)
}

// oneOfSeveral takes a host and port. It returns nil if no node has them, or if there is no other.
func (s *nodeSet) oneOfSeveral(address string) *node {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range s.all {
		if n.address == address && len(s.all) > 1 {
			return n
		}
	}
	return nil
}

func (s *nodeSet) areSeveral() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.all) > 1
}

// hasOtherThan ignores silent nodes.
func (s *nodeSet) hasOtherThan(n *node) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, other := range s.all {
		if other != n && !other.silent {
			return true
		}
	}
	return false
}

// areAllAmong reports whether the list has every node of the set.
func (s *nodeSet) areAllAmong(list map[*node]bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range s.all {
		if !list[n] {
			return false
		}
	}
	return true
}

// avoid prefers the other nodes for a while, because this one has failed a request.
func (s *nodeSet) avoid(n *node) {
	s.mu.Lock()
	n.avoidUntil = time.Now().Add(avoidTime)
	s.mu.Unlock()
	s.suspect(n)
}

// suspect finds out whether the node is silent.
func (s *nodeSet) suspect(n *node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !n.silent {
		s.probeLocked(n, minProbeInterval)
	}
}

// isAlive returns the result of the node's last probe, and starts the next one if it is due.
func (s *nodeSet) isAlive(n *node) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.probeLocked(n, probeInterval)
	return !n.silent
}

// probeAll starts the probes that are due.
func (s *nodeSet) probeAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range s.all {
		s.probeLocked(n, probeInterval)
	}
}

// isSilentAlone reports whether the node has just failed a probe by itself, and another answers. Otherwise
// the client's own link may have stalled. It starts the probes that are due.
func (s *nodeSet) isSilentAlone(n *node) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	anyAnswers := false
	for _, one := range s.all {
		s.probeLocked(one, probeInterval)
		anyAnswers = anyAnswers || !one.silent && !one.probing
	}
	return anyAnswers && n.failedAlone && !n.probing
}

func (s *nodeSet) probeLocked(n *node, interval time.Duration) {
	if n.probing || time.Since(n.probedAt) < interval {
		return
	}
	n.probing, n.probedAt = true, time.Now()
	answeredBefore := s.answeredProbes
	go func() {
		answered := s.probe(n)
		s.mu.Lock()
		defer s.mu.Unlock()
		if answered {
			s.answeredProbes++
		}
		isRefusal := time.Since(n.probedAt) < earlyAttempt // on a stalled link, only a timeout ends it
		n.failedAlone = !answered && (isRefusal || s.answeredProbes != answeredBefore)
		n.silent, n.probing, n.probedAt = !answered, false, time.Now()
	}()
}

// probe also takes a hang-up for an answer, because a proxy may forward only some routes.
func (s *nodeSet) probe(n *node) bool {
	a := s.ask(n, healthPath, "")
	return a.err == nil || a.connections.Load() > 0 && a.ctx.Err() != context.DeadlineExceeded
}

func (s *nodeSet) ask(n *node, path, token string) *attempt {
	ctx, cancel := context.WithTimeout(s.lifetime, s.probeTimeout)
	defer cancel()
	return sendOnce(ctx, s.transport, n, &request{method: http.MethodGet, path: path, pool: urgentPool}, token)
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
