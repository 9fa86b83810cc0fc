package distrikv

import (
	"container/list"
	"context"
	"sync"
	"time"
)

// A callQueue admits calls in order of arrival, while the sum of their weights fits its capacity.
type callQueue struct {
	mu         sync.Mutex // guards the rest
	capacity   int
	used       int
	waiting    list.List // of *queuedCall
	answeredAt time.Time // both only while calls wait
	failedAt   time.Time
}

type queuedCall struct {
	weight   int
	since    time.Time
	admitted chan struct{}
}

// enter gives up once the calls ahead have only failed for the timeout. Their slow transfers fail no queued call.
func (q *callQueue) enter(ctx, lifetime context.Context, weight int, goesFirst bool, timeout time.Duration) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.waiting.Len() == 0 && q.used+weight <= q.capacity {
		q.used += weight
		return nil
	}
	queued := &queuedCall{weight, time.Now(), make(chan struct{})}
	element := q.waiting.PushBack(queued)
	if goesFirst {
		q.waiting.MoveToFront(element)
		q.admitLocked()
	}
	var err error
	for pause := timeout; err == nil; pause = timeout / 10 {
		q.mu.Unlock()
		queued.wait(ctx, lifetime, pause)
		q.mu.Lock()
		select {
		case <-queued.admitted:
			return nil
		default:
		}
		hasOnlyFailures := q.failedAt.After(queued.since) && q.failedAt.After(q.answeredAt)
		if err = reasonToStop(ctx, lifetime); err == nil && hasOnlyFailures && time.Since(q.answeredAt) >= timeout {
			err = newError(ErrUnavailable, "the call was not sent, because the calls ahead of it have failed")
		}
	}
	q.waiting.Remove(element)
	q.admitLocked()
	return err
}

func (c *queuedCall) wait(ctx, lifetime context.Context, limit time.Duration) {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-c.admitted:
	case <-ctx.Done():
	case <-lifetime.Done():
	case <-timer.C:
	}
}

// leave takes the call's outcome.
func (q *callQueue) leave(weight int, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.used -= weight
	if q.waiting.Len() == 0 {
		return
	}
	if err == nil || isOutcome(err) {
		q.answeredAt = time.Now()
	} else {
		q.failedAt = time.Now()
	}
	q.admitLocked()
}

func (q *callQueue) resize(capacity int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.capacity = capacity
	q.admitLocked()
}

func (q *callQueue) admitLocked() {
	for first := q.waiting.Front(); first != nil; first = q.waiting.Front() {
		queued := first.Value.(*queuedCall)
		if q.used+queued.weight > q.capacity {
			return
		}
		q.used += queued.weight
		q.waiting.Remove(first)
		close(queued.admitted)
	}
}
