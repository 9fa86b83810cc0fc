package distrikv

import (
	"context"
	"sync"
	"time"
)

const (
	// A shard has stalled if its attempts have only failed for this long.
	stallTime = 250 * time.Millisecond
	// The time between the attempts of a stalled shard is a tenth of the stall, within these bounds.
	minPace, maxPace = 50 * time.Millisecond, 250 * time.Millisecond
)

// A shard holds back its calls while it does not answer. A node keeps each such request for seconds, so they would
// take all turns and connections.
type shard struct {
	name      string
	queue     callQueue // its share of the turns
	transfers callQueue // replaces the client's during a stall

	mu     sync.Mutex // guards outage and its fields
	outage *outage    // nil after an answer
}

type outage struct {
	since       time.Time
	onlyKey     string // empty once two keys have failed; one alone may just be held by a transaction
	nextAttempt time.Time
	ended       chan struct{}
}

func (s *shard) noteAnswer() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.outage != nil {
		close(s.outage.ended)
		s.outage = nil
	}
}

func (s *shard) noteFailure(key string, sentAt time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.outage == nil {
		s.outage = &outage{since: sentAt, onlyKey: key, ended: make(chan struct{})}
	} else if s.outage.onlyKey != key {
		s.outage.onlyKey = ""
	}
}

// stall returns the outage that holds back the key's calls, or nil. The shard may be nil.
func (s *shard) stall(key string) *outage {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if o := s.outage; o != nil && (o.onlyKey == "" || o.onlyKey == key) && time.Since(o.since) >= stallTime {
		return o
	}
	return nil
}

// pace waits until the outage has ended, or the caller may make its next attempt. There is no queue, because the
// oldest call is the one with the least time for an answer.
func (s *shard) pace(ctx context.Context, o *outage, deadline time.Time) error {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-o.ended:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-timer.C:
		}
		left := time.Until(deadline)
		if left <= 0 {
			return newError(ErrUnavailable, "the call was not sent, because the shard %s does not answer", s.name)
		}
		wait := s.claimAttempt(o)
		if wait <= 0 {
			return nil
		}
		timer.Reset(smaller(left, wait+time.Duration(random()%uint64(minPace))))
	}
}

// claimAttempt returns the time until the next attempt, or none if the caller may make it now.
func (s *shard) claimAttempt(o *outage) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	wait := time.Until(o.nextAttempt)
	if wait <= 0 {
		o.nextAttempt = time.Now().Add(larger(minPace, smaller(time.Since(o.since)/10, maxPace)))
	}
	return wait
}
