package distrikv

import (
	"context"
	"errors"
	"net/http"
	"time"
)

const (
	// A silent node gets this fraction of the timeout before the next one is asked too.
	attemptsPerTimeout = 4
	// A context that is about to expire must not make every node look silent.
	minPatience = 50 * time.Millisecond
	// Before this time, a short deadline alone is no reason for a second attempt.
	earlyAttempt = 500 * time.Millisecond
	// A node closes the connection of a larger request, which would look like an unknown outcome.
	maxRequestBytes = 17 << 20
	// TCP shares a full link unevenly, so an upload that was too slow may succeed the next time.
	maxRestarts = 2
	// How long a harmless request may stay open after its call, to save its connection. Otherwise, on a busy machine,
	// each missed deadline would cost a handshake, and make the next call miss its own.
	lingerTime = time.Second
	// A node takes a close within 100 ms for a half-close, and a proxy turns a reset into a close.
	minWithdrawalTime = 150 * time.Millisecond
)

// A call sends a request until it has an answer. An attempt whose node is silent stays open beside the next one,
// so a late answer counts. Only the caller's goroutine changes a call.
type call struct {
	request
	client    *Client
	record    *callRecord // nil without a hook
	startedAt time.Time
	budget    time.Duration // the timeout, or less if the context ends sooner
	patience  time.Duration
	weight    int // in the queue of transfers
	turn      turn
	granted   chan turn // nil unless the call waits for a turn
	withdraw  context.CancelFunc
	attempts  int
	lastNode  *node
	lastToken string // from a credentials file
	pauses    backoff
	restarts  int
	resends   int  // of attempts that a stream has returned
	cutBytes  int  // the size of the last answer that broke off after it had been slow
	lingers   bool // an abandoned request stays open
	resets    bool // it is closed with a reset
	answers   chan *attempt
	open      []*attempt
	latest    *attempt // nil once it has failed or is overdue
	failure   error    // the last one
	inDoubt   bool     // an attempt has had an unknown outcome
	unwind    func()   // of an attempt whose transport has panicked

	timer      *time.Timer
	first      attempt
	isReusable bool // a stream has answered the first attempt before the timer fired, so nothing else refers to the call
}

// send runs a call. It passes each reply to read, and tries again if that returns a transient error.
func (c *Client) send(ctx context.Context, r request, read func(*reply) error) error {
	inDoubt, err := c.exchange(ctx, r, read)
	return finalError(err, inDoubt && r.effect != harmless)
}

// exchange is like send, but returns the error of the last attempt, and whether any had an unknown outcome.
func (c *Client) exchange(ctx context.Context, r request, read func(*reply) error) (inDoubt bool, err error) {
	if r.timeout == 0 {
		r.timeout = c.config.Timeout
	}
	if r.preferred == nil && !r.lane.fromReplica {
		r.preferred = c.primaryOf(r.lane.shards[0])
	}
	one := c.newCall(&r)
	if len(one.body) > maxRequestBytes {
		return false, newError(ErrTooLarge, "the request has %d bytes; the limit is %d", len(one.body), maxRequestBytes)
	}
	err = one.runInTurn(ctx, read, one.bytes())
	// Too many large answers may have shared the link. Now that its size is known, this one can queue.
	for i := 0; i < maxRestarts && isTransient(err) && ctx.Err() == nil && one.isWorthQueueing(); i++ {
		bytes := one.cutBytes
		one = c.newCall(&r)
		err = one.runInTurn(ctx, read, bytes)
	}
	if c.credentials != nil && isAny(err, ErrUnauthenticated) {
		one, err = c.retryLogin(ctx, one, err, read)
	}
	inDoubt = one.inDoubt
	one.recycle()
	return inDoubt, err
}

func (c *call) isWorthQueueing() bool {
	return c.effect == harmless && c.pool == callPool && transferWeight(c.cutBytes) > 0
}

// runInTurn waits in the client's queues first. It takes the size of the transfer, as far as that is known.
func (c *call) runInTurn(ctx context.Context, read func(*reply) error, bytes int) (err error) {
	c.startedAt, c.weight, c.budget = time.Now(), transferWeight(bytes), capByDeadline(ctx, c.timeout)
	c.record = c.client.recordOf(ctx)
	defer func() { c.turn.end(err) }()
	if c.pool == callPool {
		var queued time.Duration
		queued, err = c.awaitTurn(ctx, &c.turn, c.startedAt.Add(c.timeout-c.minReplyTime()))
		c.startedAt = c.startedAt.Add(queued)
	}
	// A late first attempt is held back only behind a failure. One is enough: in a lasting overload, each write would
	// otherwise be sent just before its deadline, and none in time.
	if (err != nil || c.turn.sawFailure()) && c.isTooLate(ctx) {
		err = notSent()
		c.turn.end(err)
		await(ctx, c.client.lifetime, nil, c.timeout) // callers expect the context's error
	}
	if reason := reasonToStop(ctx, c.client.lifetime); reason != nil {
		return reason
	}
	if err != nil {
		return err
	}
	if upload := int64(c.bytes()); c.body != "" || c.lane.isWrite {
		c.client.uploadBytes.Add(upload)
		defer c.client.uploadBytes.Add(-upload)
	}

	c.patience = smaller(c.timeout/attemptsPerTimeout, larger(capByDeadline(ctx, c.timeout)/attemptsPerTimeout, minPatience))
	if c.leavesSilent { // a short patience starts no second attempt, only the probes
		c.patience = smaller(c.patience, c.wait+probeInterval)
	} else if c.isSearch {
		c.patience = c.timeout
	}
	c.resets, c.lingers = c.lane.isWrite && c.client.config.Transport == nil, !c.lane.isWrite && ctx.Done() != nil && c.mayLinger()
	if err = c.run(ctx, read); c.unwind != nil {
		c.unwind()
	}
	if err == nil && len(c.body) >= minMeasuredUpload {
		c.client.transfers.resize(transferCapacity(len(c.body), time.Since(c.startedAt)))
	}
	return err
}

func capByDeadline(ctx context.Context, limit time.Duration) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return smaller(limit, time.Until(deadline))
	}
	return limit
}

func (c *call) timeLeft() time.Duration { return c.wait + c.timeout - time.Since(c.startedAt) }

// An attempt that has no time for its reply would only turn a refusal into an unknown outcome.
func (c *call) minReplyTime() time.Duration { return c.timeout / 10 }

// isTooLate reports whether a write has used up so much of its context that an attempt could no longer be withdrawn,
// and might overwrite the caller's next write. That does not apply to a context that never had the time.
func (c *call) isTooLate(ctx context.Context) bool {
	return c.lane.isWrite && c.pool == callPool && c.budget > minWithdrawalTime &&
		capByDeadline(ctx, c.budget) < smaller(minWithdrawalTime, c.budget/2)
}

func reasonToStop(ctx, lifetime context.Context) error {
	if lifetime.Err() != nil {
		return ErrClosed
	}
	return ctx.Err()
}

func (c *call) run(ctx context.Context, read func(*reply) error) error {
	defer c.abandonOpen()
	defer c.withdrawRequest()
	c.startAttempt(ctx)
	timer := c.timer
	timer.Reset(smaller(c.patience, larger(c.timeLeft(), c.minReplyTime())))
	defer timer.Stop()
	var closed <-chan struct{} // Close lets a first attempt get its answer, unless that waits
	if c.waits {
		closed = c.client.lifetime.Done()
	}
	for ; ; closed = c.client.lifetime.Done() {
		select {
		case a := <-c.answers:
			if isFinal, err := c.onAnswer(ctx, a, read); isFinal {
				c.isReusable = closed == nil && a.stream != nil && a.err == nil && timer.Stop()
				return err
			}
			if c.latest == nil {
				resetTimer(timer, c.pauses.next())
			}
		case t := <-c.granted:
			c.takeTurn(t)
			if left := c.timeLeft(); t.request.queue != nil && left > c.minReplyTime() && ctx.Err() == nil && !c.isTooLate(ctx) {
				c.startAttempt(ctx)
				resetTimer(timer, smaller(c.patience, left))
			} else if c.turn.request.release(c.failure); !c.keepsTurn() {
				c.turn.end(c.failure)
			}
		case <-timer.C:
			next := c.onTimer(ctx)
			if next <= 0 {
				return c.failure
			}
			timer.Reset(next)
		case <-ctx.Done():
			return c.interrupt(ctx, c.latest)
		case <-c.withdrawal:
			return c.readLastAnswer(ctx, read)
		case <-closed:
			return ErrClosed
		}
	}
}

// readLastAnswer withdraws a take by closing half of its connection. The node then either releases the jobs that it is
// claiming, or has already answered with them. A reset would lose that answer.
func (c *call) readLastAnswer(ctx context.Context, read func(*reply) error) error {
	if len(c.open) == 0 || c.client.config.Transport != nil || !c.open[0].closeWrite() {
		return errWithdrawn
	}
	resetTimer(c.timer, lingerTime)
	select {
	case a := <-c.answers:
		return c.receive(ctx, a, read)
	case <-c.timer.C:
	case <-ctx.Done():
	}
	return errWithdrawn
}

func (c *call) onAnswer(ctx context.Context, a *attempt, read func(*reply) error) (isFinal bool, err error) {
	if a.stream != nil && c.takeFromStream(ctx, a) {
		return false, nil
	}
	if err = c.receive(ctx, a, read); !isTransient(err) {
		a.node.answers.Add(1)
		if err == nil || isOutcome(err) || isAny(err, ErrDiskFull) {
			c.client.pacer.noteSuccess(c)
		}
		return true, err
	}
	if ctx.Err() != nil {
		c.client.pacer.noteAbandoned(c, a)
		return true, c.interrupt(ctx, a)
	}
	// The node has ended a slow upload, so the timeout starts again. Not after a possible write, which nodes forget in time.
	if a.err == nil && a.status() == http.StatusRequestTimeout && !c.waits && !c.inDoubt && len(c.open) == 0 && c.restarts < maxRestarts {
		c.restarts++
		c.startedAt = time.Now()
	} else if c.latest == nil && (a.err == nil || c.attempts > 1) { // after one broken connection, the turn passes to the next node
		c.yield(err)
	}
	c.failure = err
	c.client.nodes.avoid(a.node)
	return c.inDoubt && c.effect == unrepeatable, err
}

// keepsTurn reports whether an overdue attempt still counts toward MaxCalls.
func (c *call) keepsTurn() bool { return len(c.open) > 0 && !c.client.config.YieldStalledCalls }

// yield follows an attempt that has failed or is overdue.
func (c *call) yield(failure error) {
	if c.pool == callPool && !isAny(failure, ErrOverloaded) {
		c.client.refreshShards()
	}
	if !c.keepsTurn() {
		c.withdrawRequest()
		c.turn.call.release(failure)
	}
}

// interrupt handles the end of the context.
func (c *call) interrupt(ctx context.Context, unanswered *attempt) error {
	if unanswered != nil {
		unanswered.suspectStream()
		c.client.nodes.suspect(unanswered.node)
		c.yield(ctx.Err())
	}
	return interrupted(ctx.Err(), c.failure)
}

// onTimer runs after a pause or a silence. It returns the time until it is due again, or none if the call has failed.
func (c *call) onTimer(ctx context.Context) time.Duration {
	if a := c.latest; a != nil {
		if c.leavesSilent { // this node's probe counts only beside those of the others
			c.client.nodes.probeAll()
		}
		a.suspectStream()
		if c.isInProgress(a) || c.isOnlySlow(a) {
			c.failure = nil
			if c.leavesSilent && c.waits { // another request's probe may fail first, and counts only until the next begins
				return minProbeInterval
			}
			return c.patience / 2
		}
		if conn := a.conn.Load(); conn != nil && c.client.config.Transport == nil {
			a.node.silentAt.add(*conn)
		}
		c.client.nodes.suspect(a.node)
		c.record.noteSilence(a.node)
		c.latest, c.failure = nil, newError(ErrUnavailable, "no reply from %v", a.node.url)
		c.yield(c.failure)
	}
	left := c.timeLeft()
	if left > c.minReplyTime() && (c.effect != unrepeatable || len(c.open) == 0) {
		if c.pool != callPool {
			c.startAttempt(ctx)
			return smaller(c.patience, left)
		}
		if c.granted == nil {
			c.requestTurn(ctx)
		}
		return left
	}
	if len(c.open) == 0 {
		return 0
	}
	if !c.leavesSilent {
		return left
	}
	// Not before it counts as an outage, so the worker reports that jobs may have lost a try.
	if c.client.nodes.isSilentAlone(c.open[0].node) && time.Since(c.startedAt) >= outageTime {
		return 0
	}
	return smaller(left, minProbeInterval)
}

// isInProgress reports whether a live node has a reason not to answer yet: it holds a wait, or still receives the body.
// The kernel buffers megabytes, so the end of an upload cannot be observed.
func (c *call) isInProgress(a *attempt) bool {
	if a.stream != nil && a.stream.isBehindTransfers(a, c.patience) {
		return true
	}
	due := c.startedAt.Add(c.wait)
	if c.body != "" {
		a.uploadBytes = larger(a.uploadBytes, c.client.uploadBytes.Load())
		if uploaded := a.sentAt.Add(time.Duration(a.uploadBytes/slowestUpload) * time.Second); uploaded.After(due) {
			due = uploaded
		}
	}
	moved := a.uploadMoved.Swap(false)
	return time.Since(due) < c.patience && c.client.nodes.isAlive(a.node) || moved
}

// isOnlySlow reports whether an early second attempt would be in vain: the node answers other calls, or no other is left.
// On a busy machine, such attempts would only add load and connections.
func (c *call) isOnlySlow(a *attempt) bool {
	isEarly := time.Since(a.sentAt) < smaller(earlyAttempt, c.timeout/attemptsPerTimeout) && c.timeLeft() > c.patience
	return isEarly && (a.node.answers.Load() != a.answersBefore || !c.client.nodes.hasOtherThan(a.node))
}

func (c *call) startAttempt(ctx context.Context) {
	now := time.Now()
	n, token := c.client.nodes.next(now, c.lastNode, c.preferred)
	if c.client.credentials != nil && token != "" {
		token = c.chooseToken(token)
	}
	c.lastNode = n
	c.attempts++
	c.record.noteAttempt(n)
	a := &c.first
	if c.attempts > 1 {
		a = &attempt{}
	}
	a.node, a.sentAt, a.token, a.answersBefore, a.permit = n, now, token, n.answers.Load(), c.turn.request
	c.latest, c.turn.request = a, permit{}
	c.launch(ctx, a, now)
}

func (c *call) launch(ctx context.Context, a *attempt, now time.Time) {
	if c.open = append(c.open, a); c.tryStream(ctx, a, now) {
		return
	}
	c.makePlain()
	out := c.toHTTP(a.node, a.token, now.Sub(c.startedAt))
	if c.resets || c.lingers { // abandonOpen must end it, not net/http
		ctx = withValuesOf{context.Background(), ctx}
		a.isTraced.Store(true) // the client's own transport always reports its connections
	}
	a.prepare(ctx, &out, c.lane.isWrite || c.lingers || a.node.silentAt != nil || c.record != nil)
	go a.sendBeside(c.client.transports[c.pool], &c.request, c.answers)
}

// receive finishes an attempt that has its headers, or has failed.
func (c *call) receive(ctx context.Context, a *attempt, read func(*reply) error) error {
	c.forget(a)
	succeeded := a.err == nil && a.status() < http.StatusMultipleChoices
	for _, other := range c.open {
		// A node that is cut off from the others still answers probes. Only the comparison shows it.
		if a.err == nil && a.status() < http.StatusInternalServerError && other.node != a.node && other.sentAt.Before(a.sentAt) {
			c.client.nodes.avoid(other.node)
		}
	}
	if succeeded && a.content == nil {
		c.abandonOpen() // or a large value would cross the link twice
	}
	if a.err == nil && a.content == nil && !(succeeded && c.isStream) {
		if ctx.Done() != nil {
			go cancelWith(a.ctx, ctx, a.cancel)
		}
		a.err = a.readContent(&patientReader{&a.reply, c.timeout / 2})
		if a.err != nil && time.Since(a.sentAt) > c.patience {
			c.cutBytes = int(smaller(a.ContentLength, maxReplyBytes))
		}
	}
	err := c.interpret(a, read)
	c.record.noteEnd(a, err)
	if len(c.open) > 0 && c.hasStoredResult(a, err) {
		c.lingers = c.mayLinger()
		c.abandonOpen()
	} else if succeeded {
		c.abandonOpen()
	}
	a.permit.release(err)
	if err != nil || !c.isStream {
		a.close()
	}
	c.inDoubt = c.inDoubt || leavesDoubt(err) || a.wasResent()
	return err
}

// hasStoredResult reports whether the call's other attempts can write nothing, because they would get this one's result.
// With LocalAck, a failover can lose that result.
func (c *call) hasStoredResult(a *attempt, err error) bool {
	return c.idempotencyKey != "" && (err == nil || isOutcome(err)) && !a.isPartial && !c.client.config.LocalAck
}

// mayLinger is false for a large request, which would take the link from others.
func (c *call) mayLinger() bool {
	return c.client.config.Transport == nil && c.pool == callPool && c.weight == 0
}

func (c *call) interpret(a *attempt, read func(*reply) error) error {
	if a.err == errPathChanges || a.err == errUnwinding {
		c.unwind = a.unwind
		return a.err
	}
	if a.err != nil {
		code := ErrUnavailable
		if errors.As(a.err, new(refusedCertificate)) {
			code = ErrUnauthenticated
			c.inDoubt = c.inDoubt || a.connections.Load() > 0 // net/http may have dialed to resend it
			c.client.nodes.avoid(a.node)
		} else if a.mayHaveArrived() {
			code = ErrUnknownOutcome
		}
		return wrapError(code, "no reply from "+a.node.url.String(), a.err)
	}
	if a.stream != nil || a.StatusCode < http.StatusInternalServerError || a.reportedError().Code != "" {
		c.client.nodes.hasAnswered.Store(true)
	}
	if c.session != nil && a.stream == nil {
		if token := a.header("X-Session"); token != "" && c.session.Merge(token) != nil {
			return newError(ErrInternal, "%v sent the invalid session token %q", a.node.url, token)
		}
	}
	return read(&a.reply)
}

func (c *call) forget(a *attempt) {
	if a == c.latest {
		c.latest = nil
	}
	for i, other := range c.open {
		if other == a {
			c.open = append(c.open[:i], c.open[i+1:]...)
			return
		}
	}
}

// abandonOpen closes a write that can still take effect before it returns, because the caller's next write must not overtake it.
func (c *call) abandonOpen() {
	open, answers := c.open, c.answers
	if len(open) == 0 {
		return
	}
	c.open, c.latest, c.answers = nil, nil, make(chan *attempt)
	for _, a := range open {
		c.client.pacer.noteAbandoned(c, a)
		if a.stream != nil {
			a.stream.withdraw(a, c.lane.isWrite && !c.lingers && time.Until(a.deadline) > 0)
			continue
		} else if conn := a.conn.Load(); conn != nil && c.lingers {
			time.AfterFunc(lingerTime, a.cancel)
			continue
		} else if conn != nil && c.resets {
			resetOnClose(*conn)
			if c.pool == callPool {
				go c.client.redial(a.node)
			}
		}
		a.cancel()
	}
	for range open {
		if c.lingers {
			go c.discardNext(answers)
		} else if a := c.discardNext(answers); a.unwind != nil {
			c.unwind = a.unwind
		} else if a.mayHaveArrived() {
			c.inDoubt = true
		}
	}
}

func (c *call) discardNext(answers <-chan *attempt) *attempt {
	a := <-answers
	if a.close(); a.err == nil && a.stream == nil && c.method == http.MethodGet && a.expect(http.StatusOK, http.StatusNotFound) == nil {
		c.client.pacer.noteSuccess(c)
	}
	a.permit.release(ErrUnavailable)
	return a
}
