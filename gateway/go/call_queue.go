package distrikv

import (
	"container/list"
	"context"
	"sync"
	"time"
)

// A callQueue admits calls while the sum of their weights fits its capacity. It serves the lane that holds the least
// first, and each lane in order of arrival.
type callQueue struct {
	// mayGrow keeps a reserve for other lanes. It takes what the lane holds, and what would remain free.
	mayGrow func(l lane, held, free int) bool

	mu             sync.Mutex // guards the rest
	capacity, used int
	waiting        int             // permits, in all lanes
	shares         map[lane]*share // of the lanes that hold or await a permit
}

type share struct {
	held                 int
	waiting              list.List // of *permit
	answeredAt, failedAt time.Time
}

// A permit is a part of a queue's capacity. The zero value holds nothing.
type permit struct {
	queue           *callQueue
	lane            lane
	weight          int
	since           time.Time
	admitted        chan struct{}
	sawFailure      bool // a call ahead has failed during its wait
	followsFailures bool // and none has succeeded
}

func newCallQueue(capacity int, mayGrow func(l lane, held, free int) bool) *callQueue {
	return &callQueue{mayGrow: mayGrow, capacity: capacity, shares: map[lane]*share{}}
}

func notSent() error {
	return newError(ErrUnavailable, "the call was not sent, because the calls ahead of it have failed")
}

// enter gives up once the calls ahead have only failed for the timeout. Their slow transfers fail no queued call.
func (q *callQueue) enter(ctx context.Context, c *call, l lane, weight int, goesFirst bool) (permit, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	s := q.shares[l]
	if s == nil {
		s = &share{}
		q.shares[l] = s
	}
	if free := q.capacity - q.used - weight; q.waiting == 0 && free >= 0 && q.mayGrow(l, s.held, free) {
		q.used, s.held = q.used+weight, s.held+weight
		return permit{queue: q, lane: l, weight: weight}, nil
	}
	p := &permit{lane: l, weight: weight, since: time.Now(), admitted: make(chan struct{})}
	element := s.waiting.PushBack(p)
	q.waiting++
	if goesFirst {
		s.waiting.MoveToFront(element)
	}
	q.admitLocked()
	for pause := c.timeout; p.queue == nil; pause = c.timeout / 10 {
		hasOnlyFailures := s.failedAt.After(p.since) && s.failedAt.After(s.answeredAt) && time.Since(s.answeredAt) >= c.timeout
		if hasOnlyFailures || reasonToStop(ctx, c.client.lifetime) != nil {
			s.waiting.Remove(element)
			q.waiting--
			q.admitLocked()
			return permit{}, notSent()
		}
		q.mu.Unlock()
		await(ctx, c.client.lifetime, p.admitted, pause)
		q.mu.Lock()
	}
	p.sawFailure = s.failedAt.After(p.since)
	p.followsFailures = p.sawFailure && s.answeredAt.Before(p.since)
	return *p, nil
}

func (p *permit) release(outcome error) {
	q := p.queue
	if q == nil {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	s := q.shares[p.lane]
	p.queue, q.used, s.held = nil, q.used-p.weight, s.held-p.weight
	if outcome == nil || isOutcome(outcome) {
		s.answeredAt = time.Now()
	} else {
		s.failedAt = time.Now()
	}
	if q.waiting > 0 {
		q.admitLocked()
	} else if s.held == 0 {
		delete(q.shares, p.lane)
	}
}

func (q *callQueue) resize(capacity int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.capacity = capacity
	q.admitLocked()
}

func (q *callQueue) heldLocked(l lane) int {
	if s := q.shares[l]; s != nil {
		return s.held
	}
	return 0
}

func (s *share) first() *permit { return s.waiting.Front().Value.(*permit) }

func (q *callQueue) admitLocked() {
	for {
		var next *share
		for l, s := range q.shares {
			switch {
			case s.waiting.Len() == 0 && s.held == 0:
				delete(q.shares, l)
			case s.waiting.Len() == 0 || !q.mayGrow(l, s.held, q.capacity-q.used-s.first().weight):
			case next == nil || s.held < next.held || s.held == next.held && s.first().since.Before(next.first().since):
				next = s
			}
		}
		if next == nil || q.used+next.first().weight > q.capacity {
			return
		}
		p := next.waiting.Remove(next.waiting.Front()).(*permit)
		p.queue, q.used, q.waiting, next.held = q, q.used+p.weight, q.waiting-1, next.held+p.weight
		close(p.admitted)
	}
}
