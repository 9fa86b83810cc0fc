package distrikv

import (
	"context"
	"errors"
	"fmt"
)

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

// A tryOutcome says what is left to do for a job after its handler.
type tryOutcome int

const (
	trySucceeded tryOutcome = iota // the worker finishes the job
	tryFailed                      // the worker gives the job back, or sets it aside
	tryReleased                    // the handler has settled the job, or it is lost; errors are still reported
	tryOverran                     // the handler has settled the job and then run out of time, which harms nothing
)

func outcomeOf(state jobState, failure error) tryOutcome {
	switch {
	case state == jobHeld && failure == nil:
		return trySucceeded
	case state == jobHeld:
		return tryFailed
	case state == jobSettled && isOutOfTime(failure):
		return tryOverran
	default:
		return tryReleased
	}
}

func isOutOfTime(failure error) bool {
	return isAny(failure, ErrTimeLimitExceeded) || failure == errGraceEnded
}

// run ends with the job's slot free, or passed on with its finish.
func (w *worker) run(job *Job) {
	ctx, cancel := context.WithCancel(w.handling)
	job.stopping = w.stopping.Done()
	t := &jobTry{job: job, stopHolding: w.keepHold(job, cancel)}
	t.failure = w.handle(ctx, cancel, job)
	cancel()

	switch outcomeOf(job.currentState(), t.failure) {
	case trySucceeded:
		job.beginSettling()
		w.succeeded <- t
		return
	case tryFailed:
		job.beginSettling()
		err := w.giveBack(job, t.failure)
		job.endSettling(err)
		w.conclude(t, "give the job back", err)
	case tryReleased:
		w.conclude(t, "", nil)
	case tryOverran:
		t.stopHolding()
	}
	w.release(1)
}

// giveBack settles the job of a try that has failed.
func (w *worker) giveBack(job *Job, failure error) error {
	request := w.requestAfterFailure(job, failure)
	return w.retry(w.lasting, "give jobs back", func(r round) error {
		err := job.end(w.lasting, request)
		if !r.isFirst && isAny(err, ErrJobLost) { // an earlier round has probably ended the receipt
			return nil
		}
		return err
	})
}

func (w *worker) requestAfterFailure(job *Job, failure error) request {
	isPermanent := errors.As(failure, new(permanentError))
	mayBeDueToStop := w.isStopping() && !isPermanent && !isAny(failure, ErrTimeLimitExceeded)
	isLastTry := job.Try >= w.tries
	switch {
	case mayBeDueToStop: // a deploy must not use up a try
		return job.giveBackRequest("snooze", 0)
	case isPermanent || isLastTry:
		return job.setAsideRequest(fmt.Sprint(failure))
	default:
		return job.retryRequest(growingDelay(w.firstDelay, w.longestDelay, job.Try), fmt.Sprint(failure))
	}
}

// conclude takes the outcome of the step that has settled the job, and reports what has gone wrong in the try.
func (w *worker) conclude(t *jobTry, step string, err error) {
	t.stopHolding()
	if t.failure != nil {
		w.report(t.job, t.failure)
	}
	if loss := t.job.Err(); loss != nil {
		if isReported := isAny(t.failure, ErrJobLost); !isReported {
			w.report(t.job, loss)
		}
	} else if err != nil {
		w.report(t.job, fmt.Errorf("cannot %s: %w", step, err))
	}
}
