package distrikv

import (
	"context"
	"math"
	"time"
)

// The second attempt is free too: a call that has only met a bad node must not wait behind those that keep failing.
const freeAttempts = 2

// A turn holds a call's permits. It always takes them in the order of its fields.
type turn struct {
	transfer permit // kept between attempts: other transfers can take longer than a timeout
	retry    permit // kept through the pause after an attempt, which bounds the rate of retries
	call     permit // kept while the call counts toward MaxCalls
	request  permit // passes to the attempt, which keeps it while its request is open
}

func (t *turn) end(outcome error) {
	for _, p := range []*permit{&t.request, &t.call, &t.retry, &t.transfer} {
		p.release(outcome)
	}
}

// sawFailure reports whether a call ahead has failed while this one waited in a queue.
func (t *turn) sawFailure() bool {
	return t.transfer.sawFailure || t.call.sawFailure || t.request.sawFailure
}

// withReserve opens the last part of a queue only to lanes that hold less than half of what is free, so some of it remains.
func withReserve(reserve int) func(lane, int, int) bool {
	return func(_ lane, held, free int) bool { return held == 0 || free >= reserve || 2*held < free }
}

func (c *Client) createQueues(limitsCalls bool) {
	limit := c.config.MaxCalls
	c.transfers = newCallQueue(minTransferCapacity+spareTransfers, withReserve(spareTransfers))
	c.retries = newCallQueue(math.MaxInt, func(_ lane, held, _ int) bool { return held < larger(1, limit/4) })
	c.requests = newCallQueue(limit+spareConnections, withReserve(spareConnections))
	if limitsCalls {
		c.calls = newCallQueue(limit, c.mayTakeCall)
	}
}

// mayTakeCall gives a shard three quarters of what the others leave. Its writes cannot shut out its reads, or the reverse.
func (c *Client) mayTakeCall(l lane, held, free int) bool {
	ofShard := held + c.calls.heldLocked(lane{shards: l.shards, isWrite: !l.isWrite})
	return l == lane{} || ofShard == 0 || ofShard < 3*(free+1) || held == 0 && free > 0
}

// awaitTurn waits until the call may make its next attempt, and returns the time that does not count toward its timeout.
// It changes only t, so it can run beside the call. The deadline limits the wait for the pacer.
func (c *call) awaitTurn(ctx context.Context, t *turn, deadline time.Time) (time.Duration, error) {
	t.retry.release(ErrUnavailable)
	isPaced := c.client.pacer.applies(c)
	if isPaced && !c.client.pacer.wait(ctx, c, deadline) {
		return 0, notSent()
	}
	queuedAt := time.Now()
	err := c.enterQueues(ctx, t)
	excused := time.Since(queuedAt)
	if t.request.followsFailures { // it still gets time to see the shard return
		excused = larger(0, excused-c.timeout/2)
	}
	if err != nil || isPaced || c.attempts > 0 || !c.client.pacer.applies(c) {
		return excused, err
	}
	t.end(ErrUnavailable) // the calls ahead were abandoned meanwhile
	more, err := c.awaitTurn(ctx, t, deadline.Add(excused))
	return excused + more, err
}

func (c *call) enterQueues(ctx context.Context, t *turn) (err error) {
	enter := func(p *permit, q *callQueue, l lane, weight int, goesFirst bool) {
		if err == nil && p.queue == nil && q != nil && weight > 0 {
			*p, err = q.enter(ctx, c, l, weight, goesFirst)
		}
	}
	ofRequest, ofShard := c.lane, lane{}
	ofRequest.isRepeat = c.attempts > 0 // it has queued once, and its timeout runs
	if c.client.shards.count.Load() > 1 && c.lane.shards[0] < manyShards && !c.lane.fromReplica {
		ofShard = c.lane
	}
	enter(&t.transfer, c.client.transfers, ofShard, c.weight, ofRequest.isRepeat)
	if c.attempts >= freeAttempts && t.call.queue == nil {
		enter(&t.retry, c.client.retries, c.lane, 1, false)
	}
	enter(&t.call, c.client.calls, ofShard, 1, ofRequest.isRepeat)
	enter(&t.request, c.client.requests, ofRequest, 1, false)
	return err
}

// requestTurn waits in the background, because an open attempt may be answered meanwhile.
// If that fails, the turn that it delivers has no permit for a request.
func (c *call) requestTurn(ctx context.Context) {
	ctx, c.withdraw = context.WithCancel(ctx)
	granted, t, deadline := make(chan turn), c.turn, c.startedAt.Add(c.timeout)
	c.granted, c.turn = granted, turn{}
	go func() {
		_, _ = c.awaitTurn(ctx, &t, deadline)
		granted <- t
	}()
}

func (c *call) takeTurn(t turn) {
	c.withdraw()
	c.turn, c.granted = t, nil
}

func (c *call) withdrawRequest() {
	if c.granted != nil {
		c.withdraw()
		c.takeTurn(<-c.granted)
		c.turn.request.release(ErrUnavailable)
	}
}
