package distrikv

import (
	"context"
	"sync"
	"time"
)

const (
	// The requests that a lane may abandon between two successes. Each may cost a connection.
	maxAbandoned = 32
	// A lane also regains that capacity if it has been idle for this long.
	debtTime = 3 * time.Second
	// The time between paced attempts is a tenth of the debt's age, within these bounds.
	minPace, maxPace = 50 * time.Millisecond, 250 * time.Millisecond
)

// A pacer bounds the rate at which each lane repeats and abandons requests, until the lane's next success.
type pacer struct {
	mu    sync.Mutex // guards the debts and their fields
	debts map[lane]*debt
}

type debt struct {
	abandoned          int
	longest            time.Duration // of their calls' budgets; a much more patient call may still succeed
	onlyKey            string        // empty once they have two keys; one alone may just be held by a transaction
	since, nextAttempt time.Time
	paid               chan struct{}
}

func (p *pacer) debtLocked(l lane) *debt {
	if p.debts[l] == nil || time.Since(p.debts[l].nextAttempt) > debtTime {
		p.debts[l] = &debt{since: time.Now(), nextAttempt: time.Now(), paid: make(chan struct{})}
	}
	return p.debts[l]
}

func (p *pacer) noteSuccess(c *call) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if d := p.debts[c.lane]; d != nil && c.pool == callPool {
		close(d.paid)
		delete(p.debts, c.lane)
	}
}

func (p *pacer) noteAbandoned(c *call, a *attempt) {
	if c.pool != callPool || !a.mayHaveArrived() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	d := p.debtLocked(c.lane)
	if d.abandoned++; d.abandoned == 1 {
		d.onlyKey = c.key
	} else if d.onlyKey != c.key {
		d.onlyKey = ""
	}
	d.longest = larger(d.longest, c.budget)
}

// applies reports whether the call's next attempt must be paced.
func (p *pacer) applies(c *call) bool {
	if c.attempts == 0 && c.lane.isMixed() {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	d := p.debts[c.lane]
	return c.attempts >= freeAttempts || d != nil && d.abandoned >= maxAbandoned && c.budget < 2*d.longest && (d.onlyKey == "" || d.onlyKey == c.key)
}

// wait returns false if the call must end. It has no queue, because the oldest call is the one with the least time for an answer.
func (p *pacer) wait(ctx context.Context, c *call, deadline time.Time) bool {
	for time.Now().Before(deadline) && reasonToStop(ctx, c.client.lifetime) == nil && !c.isTooLate(ctx) {
		p.mu.Lock()
		d := p.debtLocked(c.lane)
		pause := time.Until(d.nextAttempt)
		if pause <= 0 {
			d.nextAttempt = time.Now().Add(larger(minPace, smaller(time.Since(d.since)/10, maxPace)))
		}
		p.mu.Unlock()
		if pause <= 0 || await(ctx, c.client.lifetime, d.paid, smaller(time.Until(deadline), pause+time.Duration(random()%uint64(minPace)))) {
			return true
		}
	}
	return false
}
