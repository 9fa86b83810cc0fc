package distrikv

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"
)

// A worker is one call of Work.
type worker struct {
	*jobOptions
	queue   *Queue
	handler func(context.Context, *Job) error
}

// Work runs the handler for each job, and extends the job's hold meanwhile. It takes [Concurrency], [Hold], [Tries],
// [RetryDelay] and [OnError].
//
// If the handler returns nil, the job is finished. To commit writes with it, the handler calls [Job.Finish] itself.
// If it returns an error, the job is given back for a later try, and the error is reported. A panic counts as such an
// error, with its stack, so that one job cannot end every worker.
//
// When ctx ends, Work takes no more jobs, waits for the running handlers, and returns nil. So a handler's context has the
// values of ctx, but does not end with it. It ends when the job is lost, see [Job.Err], or the client is closed.
//
// Work lasts through outages. It returns an error for a bad name or option, missing rights or routes, or a closed client.
func (q *Queue) Work(ctx context.Context, handler func(ctx context.Context, job *Job) error, opts ...Option) error {
	o, err := q.parseOptions("Work", takeKinds|kindConcurrency|kindRetryDelay|kindOnError, opts)
	if err != nil {
		return err
	}
	if handler == nil {
		return newError(ErrBadRequest, "Work needs a handler")
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	w, ended := &worker{o, q, handler}, make(chan error)
	for i := 0; i < o.concurrency; i++ {
		go func() { ended <- w.loop(ctx) }()
	}
	for i := 0; i < o.concurrency; i++ {
		if failure := <-ended; err == nil && failure != nil {
			err = failure
			stop()
		}
	}
	return err
}

// loop runs one job at a time.
func (w *worker) loop(ctx context.Context) error {
	var refused refusals
	for failures := 0; ctx.Err() == nil; {
		job, err := w.take(ctx)
		if ctx.Err() == nil && (refused.isDefinite(err) || isAny(err, ErrClosed)) {
			return err
		}
		if err == nil {
			failures = 0
		} else if ctx.Err() == nil {
			failures++
			w.report(nil, fmt.Errorf("cannot take a job: %w", err))
			sleep(ctx, growingDelay(retryPause, keySlice, failures))
		}
		if job != nil { // also if it has arrived during a stop, because it has used a try
			w.settle(ctx, job, w.run(ctx, job))
		}
	}
	return nil
}

// take ends with ctx, but not right after it was sent. It may already have its job, which would lose a try and stay held.
func (w *worker) take(ctx context.Context) (*Job, error) {
	taking, withdraw := context.WithCancel(withValuesOf{context.Background(), ctx})
	defer withdraw()
	go func() {
		sleep(taking, retryPause)
		cancelWith(taking, ctx, withdraw)
	}()
	return w.queue.take(taking, w.jobOptions, true)
}

// run returns the handler's error.
func (w *worker) run(ctx context.Context, job *Job) (err error) {
	handling, cancel := context.WithCancel(withValuesOf{w.queue.client.lifetime, ctx})
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer cancel()
		defer func() {
			if value := recover(); value != nil {
				err = fmt.Errorf("the handler has panicked: %v\n%s", value, debug.Stack())
			}
		}()
		err = errors.New("the handler has ended without returning") // after Goexit or panic(nil)
		err = w.handler(handling, job)
	}()
	if w.keepHold(handling, job); job.Err() != nil {
		cancel()
	}
	<-done
	return err
}

// keepHold returns when the context or the receipt has ended.
func (w *worker) keepHold(ctx context.Context, job *Job) {
	// With this timeout, a silent node leaves time for another.
	interval, timeout := w.hold/extendsPerHold, smaller(w.queue.client.config.Timeout, larger(w.hold, earlyAttempt))
	for sentAt := time.Now(); job.Err() == nil && sleep(ctx, interval-time.Since(sentAt)) && job.currentState() == jobHeld; {
		sentAt = time.Now()
		if err := job.extend(ctx, w.hold, timeout); err != nil && ctx.Err() == nil && !isAny(err, ErrJobLost) {
			w.report(job, fmt.Errorf("cannot extend the hold: %w", err))
		}
	}
}

// settle finishes the job or gives it back, unless its receipt has ended.
func (w *worker) settle(ctx context.Context, job *Job, failure error) {
	step, settle := "finish the job", func(ctx context.Context) error { return job.Finish(ctx) }
	if failure != nil {
		var delay time.Duration // after the last try, so that the next take sets the job aside
		if job.Try < w.tries {
			delay = growingDelay(w.firstDelay, w.longestDelay, job.Try)
		}
		step, settle = "give the job back", func(ctx context.Context) error { return job.GiveBack(ctx, delay) }
	}
	var err error
	for started := time.Now(); job.currentState() == jobHeld; {
		err = settle(withValuesOf{context.Background(), ctx})
		if !isTransient(err) || time.Since(started) > w.hold || !sleep(ctx, retryPause) {
			break
		}
	}
	if failure != nil {
		w.report(job, failure)
	}
	if loss := job.Err(); loss != nil && !isAny(failure, ErrJobLost) {
		w.report(job, loss)
	} else if loss == nil && err != nil {
		w.report(job, fmt.Errorf("cannot %s: %w", step, err))
	}
}
