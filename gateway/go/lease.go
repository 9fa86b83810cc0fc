package distrikv

import (
	"context"
	"net/http"
	"sync"
	"time"
)

const (
	// Percentages of the TTL. The margin of the second covers clocks that differ in speed (rule L3).
	renewAfterPercent = 20
	trustPercent      = 60
	// The pause after a background request has failed.
	retryPause = 200 * time.Millisecond
	// A rotated token may be replaced within this time, and another node may learn of a new user.
	refusalGrace = time.Second
	// How long a release may delay a caller whose context has ended. Its process may be about to exit.
	cleanUpGrace = 250 * time.Millisecond
)

// A Lease keeps its keys until it is revoked, or until no renewal has arrived for its TTL. It renews itself in the
// background, and is safe for concurrent use.
type Lease struct {
	client *Client
	id     string
	ttl    time.Duration
	ctx    context.Context
	stop   context.CancelFunc

	mu        sync.Mutex      // guards the rest
	renewedAt time.Time       // when the last confirmed renewal was sent
	onDoubt   func(error)     // called under mu after a refusal, and before a late renewal restores the trust
	alive     context.Context // nil until AliveContext is called
	endAlive  context.CancelFunc
}

// Lease creates a lease with a TTL of 2 seconds to 24 hours. The context applies only to this call.
func (c *Client) Lease(ctx context.Context, ttl time.Duration) (*Lease, error) {
	ctx, s := c.begin(ctx, leaseCall, "")
	lease, err := c.grant(ctx, ttl, "")
	return lease, s.end(err)
}

// grant puts the lease into the slot of the key, if there is one.
func (c *Client) grant(ctx context.Context, ttl time.Duration, key string) (*Lease, error) {
	l := &Lease{client: c, ttl: ttl, onDoubt: func(error) {}, endAlive: func() {}}
	r := request{method: http.MethodPost, path: "/v1/leases"}
	r.lane, r.key = c.shards.laneOf(OpPut(key, nil))
	r.query.add("ttl", durationText(ttl))
	r.query.addIfSet("key", key)
	err := c.send(ctx, r, func(answer *reply) error {
		l.id, l.renewedAt = string(answer.content), answer.sentAt
		return answer.expect(http.StatusCreated)
	})
	if err != nil {
		return nil, err
	}
	l.ctx, l.stop = context.WithCancel(c.lifetime)
	go l.keepRenewing()
	return l, nil
}

// ID returns the argument for [WithLease].
func (l *Lease) ID() string { return l.id }

// Context is cancelled when the lease is revoked, a node reports its end, or the client is closed.
// It stays live while no node answers. To stop work before the lease can expire, use [Lease.AliveContext].
func (l *Lease) Context() context.Context { return l.ctx }

// Alive reports whether the lease is certain to exist. It turns false before the lease can expire, and true again after a renewal.
func (l *Lease) Alive() bool { return l.ctx.Err() == nil && l.timeUntil(trustPercent) > 0 }

// AliveContext returns a context that is cancelled when [Lease.Alive] turns false, so before the lease can expire.
// If a renewal succeeds afterwards, a later call returns a new one.
func (l *Lease) AliveContext() context.Context {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.alive == nil || l.alive.Err() != nil {
		l.alive, l.endAlive = context.WithCancel(l.ctx)
		go l.endWithTrust(l.alive, l.endAlive)
	}
	if age(l.renewedAt) >= l.share(trustPercent) {
		l.endAlive()
	}
	return l.alive
}

func (l *Lease) endWithTrust(ctx context.Context, end context.CancelFunc) {
	defer end()
	for ctx.Err() == nil && l.Alive() {
		sleep(ctx, smaller(l.timeUntil(trustPercent), trustCheckInterval))
	}
}

// Revoke ends the lease, and so deletes its keys. It works even if the context has ended.
// After an error the lease expires by itself.
func (l *Lease) Revoke(ctx context.Context) error {
	lasting, s := l.client.beginCleanUp(ctx, leaseCall, "")
	l.stop()
	return s.end(cleanUp(ctx, func() error { return l.revoke(lasting) }))
}

// beginCleanUp is like begin, but the context that it returns never ends.
func (c *Client) beginCleanUp(ctx context.Context, operation, key string) (context.Context, span) {
	_, s := c.begin(ctx, operation, key)
	return s.attachTo(context.Background()), s
}

func (l *Lease) revoke(ctx context.Context) error {
	return l.client.send(ctx, l.request(http.MethodDelete), func(answer *reply) error {
		return answer.expect(http.StatusNoContent, http.StatusGone)
	})
}

// cleanUp runs work to its end. The context limits only how long the caller waits for it.
func cleanUp(ctx context.Context, work func() error) error {
	if ctx.Done() == nil {
		return work()
	}
	done := make(chan error, 1)
	go func() { done <- work() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
	}
	select {
	case err := <-done:
		return err
	case <-time.After(cleanUpGrace):
		return wrapError(ErrUnknownOutcome, "the release continues in the background", ctx.Err())
	}
}

func (l *Lease) request(method string) request {
	r := request{method: method, path: "/v1/leases/" + l.id, pool: urgentPool}
	l.client.shards.addLease(&r.lane, l.id)
	return r
}

func (l *Lease) share(percent time.Duration) time.Duration { return l.ttl * percent / 100 }

// timeUntil returns the time until this percentage of the TTL has passed since the last renewal.
func (l *Lease) timeUntil(percent time.Duration) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.share(percent) - age(l.renewedAt)
}

func (l *Lease) keepRenewing() {
	r := l.request(http.MethodPost)
	r.timeout = smaller(l.client.config.Timeout, l.share(trustPercent-renewAfterPercent)) // a silent node leaves time for another
	var refused refusals
	for sleep(l.ctx, larger(retryPause, l.timeUntil(renewAfterPercent))) {
		var sentAt time.Time
		ctx, s := l.client.begin(l.ctx, leaseCall, "")
		err := l.client.send(ctx, r, func(answer *reply) error {
			sentAt = answer.sentAt
			return answer.expect(http.StatusNoContent)
		})
		l.mu.Lock()
		if refused.isDefinite(err) {
			l.onDoubt(err)
		} else if err == nil {
			if age(l.renewedAt) >= l.share(trustPercent) {
				l.onDoubt(notRenewed())
				l.endAlive()
			}
			l.renewedAt = sentAt
		}
		l.mu.Unlock()
		if isAny(err, ErrLeaseEnded) {
			l.stop()
			_ = s.end(err)
		} else {
			_ = s.endBackground(l.ctx, err)
		}
	}
}

func notRenewed() error { return newError(ErrLeaseEnded, "the lease was not renewed in time") }

// refusals decides which failures of a repeated request are definite. A 400 or 401 is, once it has lasted.
type refusals struct{ since time.Time }

// isDefinite takes the outcome of every request.
func (r *refusals) isDefinite(err error) bool {
	if !isAny(err, ErrUnauthenticated, ErrBadRequest) {
		r.since = time.Time{}
		return isAny(err, ErrLeaseEnded, ErrForbidden)
	}
	if r.since.IsZero() {
		r.since = time.Now()
	}
	return time.Since(r.since) >= refusalGrace
}
