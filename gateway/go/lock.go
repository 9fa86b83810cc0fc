package distrikv

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// Timers stop while the machine sleeps, so a holder also looks at the clock this often.
const trustCheckInterval = time.Second

// Most locks are released within this time, and then need no wait for their key. The release still finds a loss.
const followAfter = 100 * time.Millisecond

var errReleased error = newError(ErrLockLost, "the lock was released")

// A Lock is a key that is attached to a lease of its own. It is safe for concurrent use.
//
// A process can be paused at any time, and lose the lock meanwhile. So fence each write with [Lock.Check] or [Lock.Token].
type Lock struct {
	client *Client
	key    string
	token  Version
	lease  *Lease
	ctx    context.Context
	cancel context.CancelFunc

	stopFollowing context.CancelFunc // ends the wait for a change of the key

	release     sync.Once
	releaseErr  error
	wasUnlocked atomic.Bool // the hook sees only the first Unlock

	mu          sync.Mutex // guards the rest; never take the lease's mutex under it
	version     Version
	openUpdates int // running, or with an unknown outcome; a read can see them before their reply
	loss        error
}

func newLock(key string, token Version, lease *Lease) *Lock {
	l := &Lock{client: lease.client, key: key, token: token, version: token, lease: lease}
	l.ctx, l.cancel = context.WithCancel(lease.ctx)
	following, stop := context.WithCancel(l.client.lifetime)
	l.stopFollowing = stop
	lease.mu.Lock()
	lease.onDoubt = l.lose
	lease.mu.Unlock()
	go l.followKey(following)
	go l.followLease()
	return l
}

// Token returns the fencing token, which grows with each holder. Send it with writes to other systems, which must
// refuse a token that is older than one they have seen.
func (l *Lock) Token() Version { return l.token }

// Check returns an operation that fails an atomic batch or a transaction unless the key is still this holder's.
// The error is ErrConditionFailed, and also ErrLockLost if the lock is lost.
// After [Lock.Update], earlier checks fail.
func (l *Lock) Check() Op {
	op := OpCheck(l.key, IfVersion(l.currentVersion()))
	op.lock = l
	return op
}

// mayHaveWritten reports whether this version of the key can come from an Update of a lock that is still held.
func (l *Lock) mayHaveWritten(version Version) bool {
	if l.Err() != nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.token.Before(version) && (l.openUpdates > 0 || !l.version.Before(version))
}

// Context is cancelled when the lock is lost or released. Pass it to the work that the lock guards.
func (l *Lock) Context() context.Context { return l.ctx }

// Err returns nil while the lock is held. It returns ErrLockLost, with the cause, once the key has changed, a node has
// refused the holder, or no renewal has succeeded for 60% of the TTL. A lost lock stays lost.
func (l *Lock) Err() error {
	if l.client.lifetime.Err() != nil {
		l.lose(ErrClosed)
	} else if !l.lease.Alive() {
		l.lose(notRenewed())
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.loss
}

// Update replaces the key's value, and keeps the lock and its token.
func (l *Lock) Update(ctx context.Context, value []byte) error {
	ctx, s := l.client.begin(ctx, putOp.name, l.key)
	return s.endKeepingName(l.update(ctx, value))
}

func (l *Lock) update(ctx context.Context, value []byte) error {
	for l.Err() == nil {
		switch err := l.put(ctx, value); {
		case isAny(err, ErrLeaseEnded, ErrForbidden):
			l.lose(err)
		case isAny(err, ErrConditionFailed): // another update may have come first
			known := l.currentVersion()
			result, err := l.client.do(ctx, OpGet(l.key), &noOptions)
			if err != nil {
				return err
			}
			l.observe(result.Entry, known)
		default:
			return err
		}
	}
	return l.Err()
}

// Unlock releases the lock, even if the context has ended. Call it for a lost lock too, which may still keep others
// waiting. It returns ErrLockLost if the key was no longer this holder's. After any other error the lock expires with
// its lease. Later calls return the same result.
func (l *Lock) Unlock(ctx context.Context) error {
	lasting, s := l.client.beginCleanUp(ctx, "unlock", l.key)
	if l.wasUnlocked.Swap(true) {
		s.record = nil
	}
	l.end(errReleased)
	l.lease.stop()
	return s.end(cleanUp(ctx, func() error {
		l.release.Do(func() {
			defer l.stopFollowing()
			_, l.releaseErr = l.client.do(lasting, OpDelete(l.key, IfVersion(l.currentVersion())), &options{isForLock: true, pool: urgentPool})
			if isAny(l.releaseErr, ErrConditionFailed) {
				l.releaseErr = newError(ErrLockLost, "the lock was lost before its release")
			}
			_ = l.lease.revoke(lasting) // otherwise it expires
		})
		return l.releaseErr
	}))
}

// releaseAndFindLoss finds a change of the key that is not yet reported. The release also fails after an update of this
// holder, or if it arrives after the lease's end. Those are no losses.
func (l *Lock) releaseAndFindLoss(ctx context.Context) error {
	known := l.currentVersion()
	err := l.Unlock(ctx)
	if !isAny(err, ErrLockLost) || l.lease.timeUntil(trustPercent) <= 0 {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.openUpdates > 0 || l.version != known {
		return nil
	}
	return err
}

func (l *Lock) put(ctx context.Context, value []byte) error {
	l.mu.Lock()
	l.openUpdates++
	l.mu.Unlock()
	result, err := l.client.do(ctx, OpPut(l.key, value, IfVersion(l.currentVersion()), WithLease(l.lease.id)), &options{isForLock: true})
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.version.Before(result.Version) {
		l.version = result.Version
	}
	if !leavesDoubt(err) {
		l.openUpdates--
	}
	return err
}

func (l *Lock) currentVersion() Version {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.version
}

func (l *Lock) lose(cause error) {
	loss := wrapError(ErrLockLost, "the lock is lost", cause)
	loss.operation, loss.Key = lockCall, l.key
	l.end(loss)
}

func (l *Lock) end(loss error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.loss == nil {
		l.loss = loss
		l.cancel()
		// The release answers the wait, whereas cancelling it would cost its connection. Another transport may have
		// none left for the release.
		if loss != errReleased || l.client.config.Transport != nil {
			l.stopFollowing()
		}
	}
}

// observe loses the lock unless the key still has the known version, or was changed by Update.
func (l *Lock) observe(entry Entry, known Version) {
	l.mu.Lock()
	isNew := l.version.Before(entry.Version)
	isOwn := entry.Lease == l.lease.id && known.Before(entry.Version) && (l.openUpdates > 0 || !isNew)
	if isOwn && isNew {
		l.version = entry.Version
	}
	l.mu.Unlock()
	if !isOwn && entry.Version != known {
		l.lose(newError(ErrConditionFailed, "the lock's key has changed"))
	}
}

func (l *Lock) followKey(following context.Context) {
	var refused refusals
	for sleep(l.ctx, followAfter); l.ctx.Err() == nil; {
		known, started := l.currentVersion(), time.Now()
		entry, err := l.client.wait(following, l.key, known)
		if time.Since(started) > refusalGrace { // the wait was accepted, so an earlier refusal has not lasted
			refused = refusals{}
		}
		switch {
		case l.ctx.Err() != nil: // lost or released meanwhile
		case refused.isDefinite(err):
			l.lose(err)
		case err == nil || isAny(err, ErrNotFound):
			l.observe(entry, known)
		default:
			sleep(l.ctx, retryPause)
		}
	}
}

func (l *Lock) followLease() {
	for l.Err() == nil {
		sleep(l.ctx, smaller(l.lease.timeUntil(trustPercent), trustCheckInterval))
	}
}
