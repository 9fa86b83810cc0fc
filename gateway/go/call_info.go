package distrikv

import (
	"context"
	"errors"
	"log"
	"runtime/debug"
	"strings"
	"sync"
	"time"
	"unicode/utf8"
)

// The operations that several methods share. Those on one key have the name of their opType.
const (
	batchCall  = "batch"
	atomicCall = "atomic_batch"
	scanCall   = "scan"
	waitCall   = "wait"
	lockCall   = "lock"
	leaseCall  = "lease"
	queueCall  = "queue"
	addCall    = "queue_add"
	takeCall   = "queue_take"
	finishCall = "queue_finish"
)

// A CallInfo describes a call that has ended, for [Config.OnCall]. It holds no value, token or receipt.
type CallInfo struct {
	// Operation is get, put, delete, increment, touch, batch, atomic_batch, scan (each page), count, delete_all, wait,
	// lock, unlock, lease, queue_add, queue_take, queue_finish, or queue for a queue's other calls.
	Operation string
	// Key is the key, a batch's first key, the prefix or the queue's name, if there is one. Invalid UTF-8 is replaced.
	Key string
	// Duration includes the retries, and the waits inside the client.
	Duration time.Duration
	// Attempts is 1 without a retry, and 0 if nothing was sent.
	Attempts int
	// Node is the URL of the last attempt.
	Node string
	// Err is what the caller gets, but nil in place of ErrNotFound.
	Err error
	// RetryCause is empty without a retry. It has the node of the last attempt that failed or stayed silent, and what happened.
	RetryCause string
}

// A span is one call as the application sees it, which may take several requests. It names the call's error,
// and reports the call to the hook.
type span struct {
	operation, key string
	record         *callRecord // nil without a hook
}

// A callRecord collects the attempts of a span. Its requests find it in their context.
type callRecord struct {
	hook      func(context.Context, CallInfo)
	caller    context.Context
	startedAt time.Time

	mu      sync.Mutex // guards the rest, because a release may outlive its caller
	info    CallInfo
	failure string // makes the next attempt a retry
}

type recordKey struct{}

// begin returns the context for the span's requests.
func (c *Client) begin(ctx context.Context, operation, key string) (context.Context, span) {
	s := span{operation: operation, key: key}
	if c.config.OnCall != nil {
		s.record = &callRecord{hook: c.config.OnCall, caller: ctx, startedAt: time.Now()}
	}
	return s.attachTo(ctx), s
}

func (s span) attachTo(ctx context.Context) context.Context {
	if s.record == nil {
		return ctx
	}
	return context.WithValue(ctx, recordKey{}, s.record)
}

// withoutRecord is for requests beside those of a span, which are none of its attempts.
func withoutRecord(ctx context.Context) context.Context {
	return context.WithValue(ctx, recordKey{}, nil)
}

// recordOf may return nil, on which the methods that take notes do nothing.
func (c *Client) recordOf(ctx context.Context) (record *callRecord) {
	if c.config.OnCall != nil {
		record, _ = ctx.Value(recordKey{}).(*callRecord)
	}
	return record
}

// hasSent is false without a hook.
func (s span) hasSent() bool {
	if s.record == nil {
		return false
	}
	s.record.mu.Lock()
	defer s.record.mu.Unlock()
	return s.record.info.Attempts > 0
}

// end returns the error for the caller. The hook may use the client, so call it without a mutex or a permit.
func (s span) end(err error) error { return s.report(named(err, s.operation, s.key)) }

// endKeepingName is like end, but keeps the name that an error has, such as that of a batch's failed operation.
func (s span) endKeepingName(err error) error {
	return s.report(namedIfUnknown(err, s.operation, s.key))
}

// endBackground does not report a request that the client itself has given up, by ending the context.
func (s span) endBackground(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil {
		s.record = nil
	}
	return s.end(err)
}

func (s span) report(err error) error {
	if r := s.record; r != nil {
		r.mu.Lock()
		info := r.info
		r.mu.Unlock()
		info.Operation, info.Key, info.Duration = s.operation, strings.ToValidUTF8(s.key, string(utf8.RuneError)), time.Since(r.startedAt)
		if !errors.Is(err, ErrNotFound) {
			info.Err = err
		}
		r.callHook(info)
	}
	return err
}

func (r *callRecord) callHook(info CallInfo) {
	defer func() {
		if value := recover(); value != nil {
			log.Printf("distrikv: OnCall has panicked: %v\n%s", value, debug.Stack())
		}
	}()
	r.hook(r.caller, info)
}

// noteAttempt does not count a request that follows an answer, such as the next page of a count.
func (r *callRecord) noteAttempt(n *node) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.info.Attempts == 0 || r.failure != "" {
		r.info.Attempts++
		r.info.RetryCause = r.failure
	}
	r.info.Node, r.failure = n.name, ""
}

func (r *callRecord) noteSilence(n *node) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failure = n.name + ": no reply"
}

// noteEnd takes an attempt that has ended, and its error.
func (r *callRecord) noteEnd(a *attempt, err error) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if a.wasResent() {
		r.info.Attempts += int(a.connections.Load()) - 1
		r.info.RetryCause = a.node.name + ": the connection broke before the reply"
	}
	switch {
	case !isTransient(err) && !isAny(err, ErrUnauthenticated):
		r.failure = ""
	case a.err != nil:
		r.failure = a.node.name + ": " + a.err.Error()
	default:
		r.failure = a.node.name + ": " + unprefixed(err)
	}
}
