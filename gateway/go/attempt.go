package distrikv

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"runtime"
	"sync/atomic"
	"time"
)

const (
	// In bytes per second. A node ends an upload that is slower.
	slowestUpload = 64 << 10
	// Such a body arrives with the headers, so it needs no timer of its own.
	smallReplyBytes = 4 << 10
)

// An attempt is one plain request of a call, or its entry in a stream.
type attempt struct {
	reply
	ctx           context.Context
	out           *http.Request
	token         string
	err           error
	unwind        func() // repeats the transport's panic or Goexit; nil if it has returned
	uploadBytes   int64  // the most that the client was sending at once meanwhile
	answersBefore uint32 // of its node
	permit        permit
	conn          atomic.Pointer[net.Conn]
	uploadMoved   atomic.Bool
	isTraced      atomic.Bool
	connections   atomic.Int32

	// Only on a stream.
	buffer      []byte // for its reply
	answers     chan<- *attempt
	deadline    time.Time // after which the node does not start it
	id          uint64
	position    int64 // of its end, or zero while the stream opens
	movedBefore int64
	isUnsent    bool // it has ended, and cannot have run
}

// errUnwinding ends a call, whose caller then gets the attempt's panic instead.
var errUnwinding = errors.New("the transport has panicked")

// attemptKey is the context key of a request's *attempt. A dialer gets only the address otherwise.
type attemptKey struct{}

// sendOnce makes a request outside any call, and reads the whole answer.
func sendOnce(ctx context.Context, transport http.RoundTripper, n *node, r *request, token string) *attempt {
	a, out := &attempt{reply: reply{node: n}}, r.toHTTP(n, token, 0)
	a.prepare(ctx, &out, true)
	defer a.close()
	if a.send(transport, r); a.err == nil && a.content == nil {
		a.err = a.readContent(a.Body)
	}
	return a
}

func (a *attempt) prepare(ctx context.Context, out *http.Request, countsConnections bool) {
	ctx, a.cancel = context.WithCancel(context.WithValue(ctx, attemptKey{}, a))
	a.ctx = ctx
	if countsConnections {
		ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
			GetConn: func(string) { a.isTraced.Store(true) },
			GotConn: func(got httptrace.GotConnInfo) { a.conn.Store(&got.Conn); a.connections.Add(1) },
		})
	}
	if out.ContentLength >= slowestUpload {
		out.Body = trackedBody{out.Body, &a.uploadMoved}
	}
	a.out = out.WithContext(ctx)
}

// send returns when the headers and a small body have arrived, or when the attempt fails or is cancelled.
// It bypasses http.Client, because a redirect would lose the token or turn a write into a GET.
func (a *attempt) send(transport http.RoundTripper, r *request) {
	if r.fragility != 0 {
		if a.err = a.node.checkPath(a.ctx, transport, r, a.token); a.err != nil {
			a.isTraced.Store(true) // it has had no connection
			return
		}
	}
	if r.pool == callPool {
		a.node.unanswered.Add(1)
		defer a.node.unanswered.Add(-1)
	}
	a.Response, a.err = transport.RoundTrip(a.out)
	if a.err == nil && !r.isStream && a.ContentLength >= 0 && a.ContentLength <= smallReplyBytes {
		a.err = a.readContent(a.Body)
	}
}

// sendBeside runs on a goroutine of its own, where no caller could recover from a panic of the application's transport.
func (a *attempt) sendBeside(transport http.RoundTripper, r *request, answers chan<- *attempt) {
	defer func() {
		if value := recover(); value != nil {
			a.unwind = func() { panic(value) }
		}
		if a.unwind != nil {
			a.err = errUnwinding
		}
		answers <- a
	}()
	a.unwind = runtime.Goexit // as after t.Fatal in a mock
	a.send(transport, r)
	a.unwind = nil
}

// resetOnClose makes the node drop a request that still waits. It may take a plain close for a half-close.
func resetOnClose(conn net.Conn) {
	_ = rawOf(conn).(*net.TCPConn).SetLinger(0) // it fails only if the connection is closed
}

// closeWrite returns false if the attempt has no connection yet. It needs the client's own transport.
func (a *attempt) closeWrite() bool {
	conn := a.conn.Load()
	if conn == nil {
		return false
	}
	// These fail only if the connection is closed, which ends the attempt too.
	if secure, ok := (*conn).(*tls.Conn); ok {
		_ = secure.CloseWrite()
	}
	_ = rawOf(*conn).(*net.TCPConn).CloseWrite()
	return true
}

func rawOf(conn net.Conn) net.Conn {
	if secure, ok := conn.(*tls.Conn); ok {
		return secure.NetConn()
	}
	return conn
}

// mayHaveArrived is false only if the transport is known to have had no connection for the request.
func (a *attempt) mayHaveArrived() bool {
	if a.stream != nil {
		return a.stream.mayHaveSent(a)
	}
	return !a.isTraced.Load() || a.connections.Load() > 0
}

// wasResent reports whether net/http has resent the request by itself, as it does with any that has an Idempotency-Key.
// A refusal then says nothing about the first one.
func (a *attempt) wasResent() bool { return a.connections.Load() > 1 }

type trackedBody struct {
	io.ReadCloser
	moved *atomic.Bool
}

func (b trackedBody) Read(p []byte) (int, error) {
	b.moved.Store(true)
	return b.ReadCloser.Read(p)
}
