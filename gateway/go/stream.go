package distrikv

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// A frozen node's kernel still receives this much. A cancel behind more may arrive only after the node has woken.
const safeBacklogBytes = 32 << 10

var (
	// errResend ends an attempt that has not run, for a reason that says nothing about its node.
	errResend      = errors.New("the stream has returned the call")
	errWithdrawn   = errors.New("the call was withdrawn")
	errBackedUp    = errors.New("the stream was reset, because a write could not be cancelled")
	errBadMessage  = errors.New("the node has sent a malformed message")
	errStreamEnded = errors.New("the stream was closed")
)

type streamState int

const (
	streamOpening streamState = iota
	streamOpen
	streamRefused // the node gets plain requests for a while
	streamEnded
)

// A stream is a WebSocket to one node, which carries many attempts at once. Each attempt that it takes is delivered
// to its call exactly once. Positions count the bytes of the calls and cancels that it has taken.
type stream struct {
	client    *Client
	node      *node
	token     string
	createdAt time.Time
	isRetrial bool          // it follows a refusal, so no call waits for it
	wake      chan struct{} // for its writer
	heardAt   atomic.Int64  // since createdAt
	received  atomic.Int64  // bytes

	mu        sync.Mutex // guards the rest
	progress  sync.Cond  // an attempt has ended, or written or confirmed has grown
	state     streamState
	isRetired bool // it takes no further attempt, and closes after the last
	isSilent  bool // it was retired for that, and is reset
	retryAt   time.Time
	conn      net.Conn
	roundTrip time.Duration // of the upgrade
	clockZero time.Time     // of the node's clock, or somewhat later
	usedAt    time.Time
	pingedAt  time.Time
	attempts  map[uint64]*attempt
	lastID    uint64
	outbox    outbox

	lastReplies int // of the newest message

	queued, taken, written int64 // the ends of the outbox, of the running write, and of the last one
	confirmed              int64 // the node has read up to here
	cancelled              int64 // the end of the last write that was withdrawn before its deadline
}

// An outbox has what the next write will send.
type outbox struct {
	calls      packer
	cuts       []int // where further messages begin
	ping, pong []byte
}

// sendOnStream returns false if the attempt must be a plain request.
func (c *Client) sendOnStream(ctx context.Context, a *attempt, r *request, isRepeat bool) bool {
	for {
		s := a.node.stream.Load()
		if s != nil {
			if isTaken, isCurrent := s.offer(a, r, isRepeat); isCurrent {
				return isTaken
			}
		}
		next := &stream{client: c, node: a.node, token: a.token, createdAt: time.Now(), wake: make(chan struct{}, 1), attempts: map[uint64]*attempt{}}
		next.progress.L, next.isRetrial = &next.mu, s != nil && s.token == a.token && s.wasRefused()
		if a.node.stream.CompareAndSwap(s, next) {
			isTaken, _ := next.offer(a, r, false)
			go next.run(ctx)
			return isTaken
		}
	}
}

func (s *stream) wasRefused() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state == streamRefused
}

// offer takes the attempt if it can. A stream that is not current must be replaced.
func (s *stream) offer(a *attempt, r *request, isRepeat bool) (isTaken, isCurrent bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.token != a.token {
		s.retireLocked()
	} else if isRepeat && s.awaitsPongLocked() { // behind a load balancer, a new connection may reach another node
		s.abandonLocked()
	}
	switch {
	case s.isRetired || s.state == streamEnded:
		return false, false
	case s.state == streamRefused:
		return false, time.Now().Before(s.retryAt)
	case s.state == streamOpening:
		// A plain request needs fewer round trips, which a short deadline may not have.
		isTaken = !s.isRetrial && time.Since(s.createdAt) < slowHandshake && time.Until(a.deadline) > earlyAttempt
	default:
		isTaken = len(s.attempts) < maxOpenCalls && len(s.outbox.calls) < maxRequestBytes && s.packLocked(a, r)
	}
	if isTaken {
		s.addLocked(a)
	}
	return isTaken, true
}

func (s *stream) addLocked(a *attempt) {
	s.lastID++
	s.attempts[s.lastID], s.usedAt = a, a.sentAt
	a.stream, a.id = s, s.lastID
	a.node.unanswered.Add(1)
}

// packLocked returns false if the call is too large.
func (s *stream) packLocked(a *attempt, r *request) bool {
	calls := s.outbox.calls.call(r, s.lastID+1, larger(1, a.deadline.Sub(s.clockZero).Milliseconds()))
	if len(calls)-len(s.outbox.calls) > maxCallBytes {
		return false
	}
	s.queueLocked(calls)
	a.position, a.movedBefore = s.queued, s.movedLocked()
	return true
}

// queueLocked takes the calls of the outbox with one more.
func (s *stream) queueLocked(calls packer) {
	start, messageStart := len(s.outbox.calls), 0
	if count := len(s.outbox.cuts); count > 0 {
		messageStart = s.outbox.cuts[count-1]
	}
	if len(calls)-messageStart > maxMessageBytes {
		s.outbox.cuts = append(s.outbox.cuts, start)
	}
	s.outbox.calls, s.queued = calls, s.queued+int64(len(calls)-start)
	if start == 0 {
		s.wakeWriter()
	}
}

func (s *stream) wakeWriter() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// finishLocked delivers an attempt. It never blocks, so no caller can delay another.
func (s *stream) finishLocked(a *attempt, mayHaveArrived bool, err error) {
	delete(s.attempts, a.id)
	a.node.unanswered.Add(-1)
	a.err, a.isUnsent = err, !mayHaveArrived
	select {
	case a.answers <- a:
	default:
		go func() { a.answers <- a }()
	}
	s.progress.Broadcast()
	s.closeIfDrainedLocked()
}

// withdraw ends an attempt. For a write that the node would still start, it returns only when the cancel is certain to
// arrive before a frozen node wakes, or else after a reset.
func (s *stream) withdraw(a *attempt, canStillWrite bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.attempts[a.id] != nil && a.position > 0 {
		s.queueLocked(s.outbox.calls.cancel(a.id))
		if end := s.queued; canStillWrite {
			s.cancelled = larger(s.cancelled, a.position)
			s.resetIfUnsafeLocked()
			patience := minWithdrawalTime + smaller(smaller(s.roundTrip, earlyAttempt), time.Until(a.deadline))
			limit := time.AfterFunc(patience, func() { s.end(errBackedUp) })
			defer limit.Stop()
			for s.attempts[a.id] != nil && (s.written < end || end-s.confirmed > safeBacklogBytes) {
				s.progress.Wait()
			}
		}
	}
	if s.attempts[a.id] != nil {
		s.finishLocked(a, true, errWithdrawn)
	}
}

func (s *stream) mayHaveSent(a *attempt) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return a.position > 0 && !a.isUnsent
}

func (s *stream) lastHeard() time.Time { return s.createdAt.Add(time.Duration(s.heardAt.Load())) }

func (s *stream) awaitsPongLocked() bool { return s.pingedAt.After(s.lastHeard()) }

// suspect follows an attempt without an answer. A probe cannot tell whether this connection leads to a frozen node.
func (s *stream) suspect() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state != streamOpen || s.awaitsPongLocked() || time.Since(s.lastHeard()) < lateProbe {
		return
	}
	pingedAt := time.Now()
	s.pingedAt, s.outbox.ping = pingedAt, pingOf(s.queued)
	s.wakeWriter()
	time.AfterFunc(s.roundTrip+lateProbe, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.state == streamOpen && pingedAt.After(s.lastHeard()) {
			s.abandonLocked()
		}
	})
}

func (s *stream) movedLocked() int64 { return s.confirmed + s.received.Load() }

// isBehindTransfers reports whether the calls ahead of the attempt, or their replies, still fill a slow link.
func (s *stream) isBehindTransfers(a *attempt, patience time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.confirmed < a.position && time.Since(s.lastHeard()) < patience &&
		float64(s.movedLocked()-a.movedBefore) >= slowestUpload*time.Since(a.sentAt).Seconds()
}

// abandonLocked retires a silent stream. Its open attempts may still get their answers.
func (s *stream) abandonLocked() {
	if s.state == streamOpen && !s.isSilent {
		s.isSilent = true
		s.node.silentAt.add(s.conn)
		s.retireLocked()
		s.resetIfUnsafeLocked()
	}
}

// resetIfUnsafeLocked drops a cancelled write that a broken link may hold. TCP would resend it a round trip ahead of its cancel.
// With AtMostOnce, that would fail the other writes at each short stall.
func (s *stream) resetIfUnsafeLocked() {
	if s.isSilent && s.confirmed < s.cancelled && !s.client.config.AtMostOnce {
		s.endLocked(errBackedUp)
	}
}

func (s *stream) retire() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.retireLocked()
}

func (s *stream) retireLocked() {
	s.isRetired = true
	s.closeIfDrainedLocked()
}

func (s *stream) isDrainedLocked() bool { return s.isRetired && len(s.attempts) == 0 }

func (s *stream) closeIfDrainedLocked() {
	if s.state != streamOpen || !s.isDrainedLocked() {
		return
	}
	if s.isSilent {
		s.endLocked(errSilence)
		return
	}
	_ = s.conn.SetWriteDeadline(time.Now().Add(lingerTime))
	s.wakeWriter() // it sends the close frame
}

func (s *stream) end(cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.endLocked(cause)
}

// endLocked fails the open attempts. It resets the connection first, so that none of their writes arrives later.
func (s *stream) endLocked(cause error) {
	if s.state == streamOpen {
		if cause != errStreamEnded && cause != errResend || len(s.attempts) > 0 {
			resetOnClose(s.conn)
		}
		rawOf(s.conn).Close() // TLS would wait to send its own close
		s.wakeWriter()
	}
	s.state = streamEnded
	s.returnAllLocked(cause)
}

func (s *stream) returnAllLocked(cause error) {
	for _, a := range s.attempts {
		s.finishLocked(a, cause != errResend && a.position <= s.taken, cause)
	}
}
