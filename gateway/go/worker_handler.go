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

// handle runs the handler within the time limit and the grace period. It returns why the try has failed, or nil.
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
		if ctx.Err() == context.DeadlineExceeded { // the try has failed, whatever the handler returns
			return w.timeLimitError()
		}
		return failure
	case <-limit:
		if isStuck := w.awaitCancelledHandler(ended); isStuck {
			w.fail(newError(ErrHandlerStuck, "the handler of job %s has not returned %v after its time limit of %v", job.ID, stuckTime, w.timeLimit))
		}
		return w.timeLimitError()
	case <-w.graceEnded:
		cancel()
		w.awaitCancelledHandler(ended) // a stuck one is no error, because the worker is ending anyway
		return errGraceEnded
	}
}

// awaitCancelledHandler keeps the job held meanwhile, so that its next try does not run beside this one.
func (w *worker) awaitCancelledHandler(ended <-chan error) (isStuck bool) {
	stuck := time.NewTimer(stuckTime)
	defer stuck.Stop()
	select {
	case <-ended:
		return false
	case <-w.lasting.Done(): // the job has arrived after the grace period
		return false
	case <-stuck.C:
		return true
	}
}

func (w *worker) timeLimitError() error {
	return newError(ErrTimeLimitExceeded, "the handler has exceeded its time limit of %v", w.timeLimit)
}

// callHandler sends one result, however the handler ends.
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
