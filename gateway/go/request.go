package distrikv

import (
	"crypto/rand"
	"encoding/hex"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// An effect says what happens if a request arrives twice.
type effect int

const (
	harmless     effect = iota // nothing, and its failure needs no care
	idempotent                 // it writes once
	unrepeatable               // it may write twice
)

// A request is the same for all attempts of a call.
type request struct {
	method         string
	path           string
	escapedPath    string // empty if path needs no escapes
	fragility      fragility
	skipsPathCheck bool // it ends with errPathChanges instead
	query          query
	header         http.Header
	body           string
	idempotencyKey string
	onStream       streamCall
	finishPlain    func(*request) // adds what only a plain request needs; nil once it has
	effect         effect
	session        *Session
	timeout        time.Duration // zero means the client's
	pool           pool
	lane           lane
	key            string // one of those that it needs, if any
	preferred      *node  // nil means the primary of the lane's first shard
	isStream       bool   // the body of a success is left unread
	isNeverResent  bool   // by net/http, which resends a GET on each idle connection that hangs up
	leavesSilent   bool   // it is unrepeatable, but fails as soon as its node is silent and another is not
	isSearch       bool   // its node gets the whole timeout, because another would have to start again

	waits  bool // the node may hold the request for wait; the timeout starts afterwards
	wait   time.Duration
	waited time.Duration // by earlier calls of a put, which gives its position in the queue

	withdrawal <-chan struct{} // ends a take like its context, but keeps an answer that is on its way
}

// A query is an encoded query string.
type query string

func (q *query) add(name, value string) {
	if *q != "" {
		*q += "&"
	}
	*q += query(name + "=" + url.QueryEscape(value))
}

func (q *query) addIfSet(name, value string) {
	if value != "" {
		q.add(name, value)
	}
}

// setHeader takes a name in its canonical form, and skips an empty value.
func (r *request) setHeader(name, value string) {
	if value == "" {
		return
	}
	if r.header == nil {
		r.header = http.Header{}
	}
	r.header[name] = []string{value}
}

// markWrite makes the request idempotent if the caller has given a key, or if it may get a random one.
func (r *request) markWrite(key string, automatic bool) error {
	if key == "" && automatic {
		var id [16]byte
		if _, err := rand.Read(id[:]); err != nil {
			return wrapError(ErrUnavailable, "cannot create an idempotency key", err)
		}
		var text [len(id) + len(id)]byte
		hex.Encode(text[:], id[:])
		key = "fixed-order:" + string(text[:]) // this prefix saves a batch one commit
	}
	r.effect = unrepeatable
	if key != "" {
		r.effect, r.idempotencyKey = idempotent, key
	}
	return nil
}

// makePlain must precede toHTTP.
func (r *request) makePlain() {
	if finish := r.finishPlain; finish != nil {
		r.finishPlain = nil
		finish(r)
	}
}

// bytes is the size of the upload.
func (r *request) bytes() int { return larger(len(r.body), r.onStream.bytes) }

// toHTTP returns the request of an attempt that starts when the call has run for elapsed.
func (r *request) toHTTP(n *node, token string, elapsed time.Duration) http.Request {
	q := r.query
	if passed := smaller(elapsed, r.wait).Truncate(time.Millisecond); r.waits && r.method == http.MethodPut {
		q.add("wait", durationText(r.waited+r.wait))
		if r.waited+passed > 0 {
			q.add("waited", durationText(r.waited+passed))
		}
	} else if r.waits {
		q.add("wait", durationText(r.wait-passed))
	}
	out := http.Request{Method: r.method, URL: n.resolve(r.path, r.escapedPath, string(q)), Header: http.Header{}}
	for name, values := range r.header {
		out.Header[name] = values
	}
	if r.idempotencyKey != "" {
		out.Header.Set("Idempotency-Key", r.idempotencyKey)
	}
	if token != "" {
		out.Header.Set("Authorization", "Bearer "+token)
	}
	if r.session != nil {
		out.Header.Set("X-Session", r.session.String())
	}
	if body := r.body; body != "" {
		out.ContentLength = int64(len(body))
		out.Body = io.NopCloser(strings.NewReader(body))
		out.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(body)), nil }
	} else if r.isNeverResent {
		out.Body = io.NopCloser(strings.NewReader("")) // without GetBody
	}
	return out
}

func isPrintableASCII(text string) bool {
	return strings.IndexFunc(text, func(r rune) bool { return r < ' ' || r > '~' }) < 0
}

func hasControlBytes(text string) bool {
	return strings.IndexFunc(text, func(r rune) bool { return r < ' ' || r == 0x7f }) >= 0
}
