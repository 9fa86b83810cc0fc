package distrikv

import (
	"context"
	"io"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
)

const (
	// In bytes per second. A node ends an upload that is slower.
	slowestUpload = 64 << 10
	// Such a body arrives with the headers, so it needs no timer of its own.
	smallReplyBytes = 4 << 10
)

// An attempt is one HTTP request of a call.
type attempt struct {
	reply
	out         *http.Request
	err         error
	uploadBytes int64 // the most that the client was sending at once meanwhile
	uploadMoved atomic.Bool
	isTraced    atomic.Bool
	connections atomic.Int32
}

func (a *attempt) prepare(ctx context.Context, out *http.Request, isWrite bool) {
	ctx, a.cancel = context.WithCancel(context.WithValue(ctx, nodeKey{}, a.node))
	if isWrite {
		ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
			GetConn: func(string) { a.isTraced.Store(true) },
			GotConn: func(httptrace.GotConnInfo) { a.connections.Add(1) },
		})
	}
	if out.ContentLength >= slowestUpload {
		out.Body = trackedBody{out.Body, &a.uploadMoved}
	}
	a.out = out.WithContext(ctx)
}

// send returns when the headers and a small body have arrived, or when the attempt fails or is cancelled.
// It bypasses http.Client, because a redirect would lose the token or turn a write into a GET.
func (a *attempt) send(transport http.RoundTripper, isStream bool) {
	a.Response, a.err = transport.RoundTrip(a.out)
	if a.err == nil && !isStream && a.ContentLength >= 0 && a.ContentLength <= smallReplyBytes {
		a.err = a.readContent(a.Body)
	}
}

// mayHaveArrived is false only if the transport is known to have had no connection for the request.
func (a *attempt) mayHaveArrived() bool { return !a.isTraced.Load() || a.connections.Load() > 0 }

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
