package distrikv

import (
	"context"
	"time"
)

// The second attempt is free too: a call that has only met a bad node must not wait behind those that keep failing.
const freeAttempts = 2

// A turn holds a call's places in the queues. It always enters them in the order of its fields.
type turn struct {
	transfer place // kept between attempts, unless the shard stalls: other transfers can take longer than a timeout
	retry    place // kept through the pause after an attempt, which bounds the rate of retries
	ofShard  place
	ofClient place
}

// A place is zero unless it is held.
type place struct {
	queue  *callQueue
	weight int
}

func (p *place) leave(outcome error) {
	if p.queue != nil {
		p.queue.leave(p.weight, outcome)
		*p = place{}
	}
}

// pause gives up the places that only a running attempt needs.
func (t *turn) pause(outcome error) {
	t.ofClient.leave(outcome)
	t.ofShard.leave(outcome)
}

func (t *turn) end(outcome error) {
	t.pause(outcome)
	t.retry.leave(outcome)
	t.transfer.leave(outcome)
}

// awaitTurn waits until the call may make its next attempt, and returns the time that it has spent behind other calls.
// It changes only t, so it can run beside the call. The deadline limits the wait for a stalled shard.
func (c *call) awaitTurn(ctx context.Context, t *turn, deadline time.Time) (time.Duration, error) {
	t.retry.leave(ErrUnavailable)
	for {
		s, transfers := c.client.shards.find(c.shardKey), &c.client.transfers
		stall := s.stall(c.shardKey)
		if stall != nil {
			t.end(ErrUnavailable)
			waiting, cancel := withEither(ctx, c.client.lifetime)
			err := s.pace(waiting, stall, deadline)
			cancel()
			if err != nil {
				return 0, err
			}
			if stall = s.stall(c.shardKey); stall != nil {
				transfers = &s.transfers
			}
		}
		queuedAt := time.Now()
		err := c.enterQueues(ctx, t, s, transfers)
		if err != nil || stall != nil || c.client.shards.find(c.shardKey).stall(c.shardKey) == nil {
			return time.Since(queuedAt), err
		}
		// The shard has stalled meanwhile. A call that has queued for long still gets time to see it return.
		if soon := time.Now().Add(c.timeout / 2); soon.After(deadline) {
			deadline = soon
		}
	}
}

func (c *call) enterQueues(ctx context.Context, t *turn, s *shard, transfers *callQueue) (err error) {
	if t.ofClient.queue != nil { // the last attempt has passed it on
		return nil
	}
	enter := func(p *place, q *callQueue, weight int, goesFirst bool) {
		if err == nil && p.queue == nil && weight > 0 {
			if err = q.enter(ctx, c.client.lifetime, weight, goesFirst, c.timeout); err == nil {
				*p = place{q, weight}
			}
		}
	}
	isRetry := c.attempts > 0 // it has queued once, and its timeout runs
	enter(&t.transfer, transfers, c.weight, isRetry)
	if c.attempts >= freeAttempts {
		enter(&t.retry, &c.client.retries, 1, false)
	}
	if s != nil {
		enter(&t.ofShard, &s.queue, 1, isRetry)
	}
	enter(&t.ofClient, &c.client.queue, 1, isRetry)
	return err
}

// A grant is the result of requestTurn.
type grant struct {
	turn turn
	err  error
}

// requestTurn waits in the background, because an open attempt may be answered meanwhile.
func (c *call) requestTurn(ctx context.Context) {
	ctx, c.withdraw = context.WithCancel(ctx)
	granted, t, deadline := make(chan grant), c.turn, c.startedAt.Add(c.timeout)
	c.granted, c.turn = granted, turn{}
	go func() {
		_, err := c.awaitTurn(ctx, &t, deadline)
		granted <- grant{t, err}
	}()
}

func (c *call) takeTurn(g grant) {
	c.withdraw()
	c.turn, c.granted = g.turn, nil
}

func (c *call) withdrawRequest() {
	if c.granted != nil {
		c.withdraw()
		c.takeTurn(<-c.granted)
	}
}
