package distrikv

import (
	"context"
	"sync/atomic"
	"time"
)

// A callQueue limits the calls that run at once, because each takes a connection.
type callQueue struct {
	slots    chan struct{}
	answered atomic.Uint64
}

// enter waits as long as the calls ahead get answers. So a queue that moves fails no call.
func (q *callQueue) enter(ctx context.Context, timeout time.Duration) error {
	select {
	case q.slots <- struct{}{}:
		return nil
	default:
	}
	ticker := time.NewTicker(timeout)
	defer ticker.Stop()
	for {
		before := q.answered.Load()
		select {
		case q.slots <- struct{}{}:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-ticker.C:
			if q.answered.Load() == before {
				return newError(ErrUnavailable, "the call was not sent: %d earlier calls are still waiting for an answer", cap(q.slots))
			}
		}
	}
}

func (q *callQueue) leave(answered bool) {
	if answered {
		q.answered.Add(1)
	}
	<-q.slots
}
