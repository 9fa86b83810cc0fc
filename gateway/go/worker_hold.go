package distrikv

import (
	"context"
	"fmt"
	"time"
)

// keepHold extends the job's hold until stop, and calls onLoss if the job is lost. A short job costs it only a timer.
func (w *worker) keepHold(job *Job, onLoss func()) (stop func()) {
	interval := w.hold / extendsPerHold
	ctx, cancel := context.WithCancel(w.lasting)
	timer := time.AfterFunc(interval, func() {
		w.extendWhileHeld(ctx, job, interval)
		if job.currentState() == jobLost {
			onLoss()
		}
	})
	return func() {
		timer.Stop()
		cancel()
	}
}

func (w *worker) extendWhileHeld(ctx context.Context, job *Job, interval time.Duration) {
	for job.currentState() == jobHeld && ctx.Err() == nil {
		sentAt := time.Now()
		err := w.extend(ctx, job)
		if err != nil && ctx.Err() == nil && !isAny(err, ErrJobLost) { // conclude reports a loss
			w.report(job, fmt.Errorf("cannot extend the hold: %w", err))
		}
		if job.currentState() != jobLost {
			sleep(ctx, interval-time.Since(sentAt))
		}
	}
}

// extend counts as a lapse from its first failure on, because the hold may then end.
func (w *worker) extend(ctx context.Context, job *Job) error {
	// With this timeout, a silent node leaves time for another.
	timeout := smaller(w.queue.client.config.Timeout, larger(w.hold/2, earlyAttempt))
	endLapse := func() {}
	defer func() { endLapse() }()
	return w.retry(ctx, "extend holds", func(r round) error {
		err := job.renew(ctx, w.hold, timeout)
		if isTransient(err) && r.isFirst {
			endLapse = w.beginLapse()
		}
		return err
	})
}

// beginLapse withdraws the waiting take. The worker takes no job until end, because it could get its own again.
func (w *worker) beginLapse() (end func()) {
	w.lapses.Add(1)
	select {
	case w.lapsed <- struct{}{}:
	default:
	}
	return func() { w.lapses.Add(-1) }
}
