package distrikv

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"
)

// A handler that has not returned this long after its cancellation is left behind.
const stuckTime = 5 * time.Second

var errGraceEnded = errors.New("the worker has stopped, and its grace period has ended")

type permanentError struct{ error }

func (e permanentError) Unwrap() error { return e.error }

// PermanentError marks a handler's error as one that no retry can fix, so [Queue.Work] sets the job aside at once.
// The result may be wrapped further. For nil it returns nil.
func PermanentError(err error) error {
	if err == nil {
		return nil
	}
	return permanentError{err}
}

// A jobTry is a job in a worker's slot.
type jobTry struct {
	job         *Job
	failure     error // of its handler
	stopHolding func()
}

// run ends with the job's slot free, or passed on with its finish.
func (w *worker) run(job *Job) {
	ctx, cancel := context.WithCancel(w.handling)
	job.stopping = w.stopping.Done()
	t := &jobTry{job: job, stopHolding: w.keepHold(job, cancel)}
	t.failure = w.handle(ctx, cancel, job)
	cancel()

	switch state := job.currentState(); {
	case state == jobHeld && t.failure == nil:
		job.beginSettling()
		w.succeeded <- t
		return
	case state == jobHeld:
		job.beginSettling()
		err := w.giveBack(job, t.failure)
		job.endSettling(err)
		w.conclude(t, "give the job back", err)
	case state == jobSettled && (isAny(t.failure, ErrTimeLimitExceeded) || t.failure == errGraceEnded):
		t.stopHolding()
	default:
		w.conclude(t, "", nil)
	}
	w.release(1)
}

// handle returns why the try has failed, or nil.
func (w *worker) handle(ctx context.Context, cancel context.CancelFunc, job *Job) (failure error) {
	var limit <-chan time.Time
	if w.timeLimit > 0 {
		ctx, cancel = context.WithTimeout(ctx, w.timeLimit)
		defer cancel()
		timer := time.NewTimer(w.timeLimit) // the context also ends for other reasons
		defer timer.Stop()
		limit = timer.C
	}
	ended := make(chan error, 1)
	go w.callHandler(ctx, job, ended)
	select {
	case failure = <-ended:
		if ctx.Err() != context.DeadlineExceeded {
			return failure
		}
		return w.timeLimitError()
	case <-limit:
		failure = w.timeLimitError()
	case <-w.graceEnded:
		failure = errGraceEnded
		cancel()
	}
	stuck := time.NewTimer(stuckTime)
	defer stuck.Stop()
	select {
	case <-ended:
	case <-w.lasting.Done(): // the job has arrived after the grace period
	case <-stuck.C:
		if failure != errGraceEnded {
			w.fail(newError(ErrHandlerStuck, "the handler of job %s has not returned %v after its time limit of %v", job.ID, stuckTime, w.timeLimit))
		}
	}
	return failure
}

func (w *worker) timeLimitError() error {
	return newError(ErrTimeLimitExceeded, "the handler has exceeded its time limit of %v", w.timeLimit)
}

func (w *worker) callHandler(ctx context.Context, job *Job, ended chan<- error) {
	err := errors.New("the handler has ended without returning") // after Goexit or panic(nil)
	defer func() {
		if value := recover(); value != nil {
			err = fmt.Errorf("the handler has panicked: %v\n%s", value, debug.Stack())
		}
		ended <- err
	}()
	err = w.handler(ctx, job)
	// The methods of a nil pointer must panic here, and not when the worker examines the error.
	if err != nil {
		_, _ = errors.Is(err, errGraceEnded), errors.As(err, new(permanentError))
	}
}

// keepHold extends the job's hold until stop, and calls onLoss if the job is lost. A short job costs it only a timer.
func (w *worker) keepHold(job *Job, onLoss func()) (stop func()) {
	interval := w.hold / extendsPerHold
	ctx, cancel := context.WithCancel(w.lasting)
	timer := time.AfterFunc(interval, func() {
		for job.currentState() == jobHeld && ctx.Err() == nil {
			sentAt := time.Now()
			if err := w.extend(ctx, job); err != nil && ctx.Err() == nil && !isAny(err, ErrJobLost) {
				w.report(job, fmt.Errorf("cannot extend the hold: %w", err))
			}
			if job.Err() == nil {
				sleep(ctx, interval-time.Since(sentAt))
			}
		}
		if job.Err() != nil {
			onLoss()
		}
	})
	return func() {
		timer.Stop()
		cancel()
	}
}

// extend counts as a lapse from its first failure on, because the hold may then end.
func (w *worker) extend(ctx context.Context, job *Job) error {
	var lapses int32
	defer func() { w.lapses.Add(-lapses) }()
	return w.retry(ctx, "extend holds", func(r round) error {
		// With this timeout, a silent node leaves time for another.
		err := job.renew(ctx, w.hold, smaller(w.queue.client.config.Timeout, larger(w.hold/2, earlyAttempt)))
		if isTransient(err) && r.isFirst {
			lapses = 1
			w.lapses.Add(1)
			select {
			case w.lapsed <- struct{}{}:
			default:
			}
		}
		return err
	})
}

// giveBack settles the job of a try that has failed.
func (w *worker) giveBack(job *Job, failure error) error {
	var request request
	isPermanent := errors.As(failure, new(permanentError))
	switch {
	case w.isStopping() && !isPermanent && !isAny(failure, ErrTimeLimitExceeded):
		request = job.giveBackRequest("snooze", 0)
	case isPermanent || job.Try >= w.tries:
		request = job.setAsideRequest(fmt.Sprint(failure))
	default:
		request = job.retryRequest(growingDelay(w.firstDelay, w.longestDelay, job.Try), fmt.Sprint(failure))
	}
	return w.retry(w.lasting, "give jobs back", func(r round) error {
		if err := job.end(w.lasting, request); r.isFirst || !isAny(err, ErrJobLost) {
			return err
		}
		return nil // an earlier round has probably ended the receipt
	})
}

// conclude takes the outcome of the step that has settled the job, and reports what has gone wrong in the try.
func (w *worker) conclude(t *jobTry, step string, err error) {
	t.stopHolding()
	if t.failure != nil {
		w.report(t.job, t.failure)
	}
	if loss := t.job.Err(); loss != nil && !isAny(t.failure, ErrJobLost) {
		w.report(t.job, loss)
	} else if loss == nil && err != nil {
		w.report(t.job, fmt.Errorf("cannot %s: %w", step, err))
	}
}
