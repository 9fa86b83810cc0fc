package distrikv

import (
	"context"
	"time"
)

const (
	defaultLockTTL = 15 * time.Second
	// Of one put. A proxy may give up after ten seconds, and then takes the node for dead.
	// It is not shorter, because others can pass between two puts.
	lockSlice = 8 * time.Second
	// Of one request, among thousands of waits. Proxies often give up after a minute.
	longestWait = 30 * time.Second
	// Nodes accept a wait of up to an hour, including the time already waited.
	longestWaited = time.Hour - longestWait
)

// LockValue sets what others read at a lock's key, such as the leader's name.
func LockValue(value []byte) Option {
	text := string(value)
	return newOption("LockValue", kindLockValue, func(o *options) { o.lockValue = text })
}

// Lock waits for the lock, in order of arrival and through outages, as [Client.Wait] does. The context applies only to
// the wait: the caller must call [Lock.Unlock]. It takes [LockValue], and the [TTL] of its lease, by default 15 seconds.
func (c *Client) Lock(ctx context.Context, key string, opts ...Option) (*Lock, error) {
	ctx, s := c.begin(ctx, lockCall, key)
	for {
		lock, err := c.acquire(ctx, key, lockSlice, opts)
		// A waiter whose lease has ended, as after a pause, queues again with a new one.
		if !isAny(err, ErrLeaseEnded) && !c.outlasts(ctx, err) {
			return lock, s.end(err)
		}
		if !sleep(ctx, retryPause) {
			return nil, s.end(interrupted(ctx.Err(), err))
		}
	}
}

// TryLock is like [Client.Lock], but returns ErrConditionFailed if the lock is taken.
func (c *Client) TryLock(ctx context.Context, key string, opts ...Option) (*Lock, error) {
	ctx, s := c.begin(ctx, lockCall, key)
	lock, err := c.acquire(ctx, key, 0, opts)
	return lock, s.end(err)
}

// WithLock waits for the lock, runs fn, and releases the lock. The context of fn ends with ctx, or when the lock is lost.
// It returns the error of fn, which is wrapped in ErrLockLost if the lock was lost before fn returned, even if it is nil.
func (c *Client) WithLock(ctx context.Context, key string, fn func(context.Context, *Lock) error, opts ...Option) error {
	lock, err := c.Lock(ctx, key, opts...)
	if err != nil {
		return err
	}
	defer lock.Unlock(ctx) // after a failure the lock expires
	guarded, cancel := withEither(ctx, lock.ctx)
	defer cancel()
	err = fn(guarded, lock)
	loss := lock.Err()
	if loss == nil {
		loss = lock.releaseAndFindLoss(ctx)
	}
	switch {
	case loss == nil || loss == errReleased:
		return err
	case err == nil:
		return loss
	default:
		return interrupted(err, loss)
	}
}

// acquire tries to take the lock with one new lease. Each request waits for at least slice; zero sends only one.
func (c *Client) acquire(ctx context.Context, key string, slice time.Duration, opts []Option) (lock *Lock, err error) {
	o, err := parseOptions("Lock", kindTTL|kindLockValue, opts)
	if err != nil {
		return nil, err
	}
	lease, err := c.grant(ctx, o.durationOr(defaultLockTTL), key)
	if err != nil {
		return nil, err
	}
	defer func() {
		if lock == nil { // also after a panic
			lease.stop()
		}
	}()
	waiting, cancel := withEither(ctx, lease.ctx)
	defer cancel()
	token, err := c.putInOrder(waiting, OpPut(key, []byte(o.lockValue), IfMissing(), WithLease(lease.id)), slice)
	// After a stall the lease may have ended since the put. The next renewal shows that.
	for started := time.Now(); err == nil && !lease.Alive(); {
		if !sleep(waiting, retryPause) || time.Since(started) > c.config.Timeout {
			err = notRenewed()
		}
	}
	if err == nil {
		return newLock(key, token, lease), nil
	}
	if lease.ctx.Err() != nil {
		err = notRenewed()
	}
	lease.stop()
	// The put may still succeed (rule K2). If this fails too, the lease expires.
	_ = cleanUp(ctx, func() error { return lease.revoke(context.Background()) })
	return nil, err
}

// putInOrder returns the put's version. Each request is idempotent (rule K2), and keeps the position in the queue (K3).
func (c *Client) putInOrder(ctx context.Context, put Op, slice time.Duration) (Version, error) {
	started, r := time.Now(), c.toRequest(&put)
	r.waits, r.pool = true, waitPool
	for {
		if slice > 0 {
			r.wait = larger(slice, c.stretched(keySlice))
		}
		if err := r.markWrite("", true); err != nil {
			return Version{}, err
		}
		r.effect = harmless // the caller revokes the lease after any failure
		result, err := c.sendWaitingPut(ctx, &put, r)
		if err == errPathChanges {
			result, err = c.doInBatch(ctx, put, &options{isForLock: true, pool: waitPool})
			if err = finalError(err, false); slice > 0 && isAny(err, ErrConditionFailed) {
				sleep(ctx, pollInterval)
			}
		}
		if slice == 0 || !isAny(err, ErrConditionFailed) {
			return result.Version, err
		}
		r.waited = smaller(time.Since(started), longestWaited)
	}
}

// sendWaitingPut reads the key now and then, because no probe finds a frozen node behind a TCP balancer.
// If the key is free, it gives up the put with ErrConditionFailed. Should that still succeed, a later read shows it.
func (c *Client) sendWaitingPut(ctx context.Context, put *Op, r request) (Result, error) {
	c.openWaits.Add(1)
	defer c.openWaits.Add(-1)
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	seen := make(chan Result, 1)
	go func() {
		o := &options{pool: waitPool, timeout: smaller(c.config.Timeout, lockSlice)}
		for r.wait > 0 && sleep(waiting, c.stretched(keySlice)) {
			if key, err := c.do(withoutRecord(waiting), OpGet(put.key), o); err == nil && (key.Missing || key.Lease == put.options.lease) {
				seen <- key
				stop()
			}
		}
	}()
	result, err := c.sendOp(waiting, put, r)
	if err == nil || len(seen) == 0 {
		return result, err
	}
	if result = <-seen; result.Missing {
		return Result{}, ErrConditionFailed
	}
	return result, nil
}
