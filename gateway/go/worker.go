package distrikv

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// Finishes that come while this many requests of finishes are unanswered share the next one.
const maxFinishRequests = 2

// The time to give back the jobs of handlers that ignore the end of the grace period.
const lastRequestTime = time.Second

// A worker is one call of Work. Each of its slots is free, promised to a request, or has a job.
type worker struct {
	*jobOptions
	queue   *Queue
	handler func(context.Context, *Job) error

	free      chan struct{}  // has an element for each free slot
	succeeded chan *jobTry   // their slots pass to the request that finishes them
	finishing sync.WaitGroup // a finish may still report after its slots have passed to new jobs

	caller     context.Context
	stopping   context.Context // ends with the caller's, or with a failure
	stop       context.CancelFunc
	graceEnded chan struct{}   // nil without a grace period
	lasting    context.Context // has the caller's values, and ends only soon after the grace period
	handling   context.Context // has them too, but ends with the client

	failOnce sync.Once
	failure  error
	outage   outage
	lapses   atomic.Int32  // holds whose extension is failing
	lapsed   chan struct{} // signals a new one
	lastNode atomic.Pointer[node]
}

// Work runs the handler for each job, and extends the job's hold meanwhile. It takes [Concurrency], [Hold], [Tries],
// [RetryDelay], [TimeLimit], [GracePeriod] and [OnError].
//
// If the handler returns nil, the job is finished. To commit writes with it, the handler calls [Job.Finish] itself.
// If it returns an error, that is reported, and the job is given back for a later try. After its last try, or a
// [PermanentError], it is set aside. A panic counts as an error, with its stack, so that one job cannot end every worker.
//
// When ctx ends, Work takes no more jobs, closes [Job.Stopping], waits for the running handlers, and returns nil. One that
// fails then does not use up a try. A handler's context has the values of ctx, but does not end with it. It ends at the
// time limit, after the grace period, when the job is lost, see [Job.Err], or when the client is closed.
//
// Work lasts through outages. It returns an error for a bad name or option, missing rights or routes, a closed client,
// or a handler that is stuck.
func (q *Queue) Work(ctx context.Context, handler func(ctx context.Context, job *Job) error, opts ...Option) error {
	o, err := q.parseOptions("Work", workKinds, opts)
	if err == nil && handler == nil {
		err = newError(ErrBadRequest, "Work needs a handler")
	}
	if err != nil {
		return named(err, queueCall, q.name)
	}
	w := &worker{jobOptions: o, queue: q, handler: handler, caller: ctx,
		free: make(chan struct{}, o.concurrency), succeeded: make(chan *jobTry, o.concurrency), lapsed: make(chan struct{}, 1)}
	var giveUp, end context.CancelFunc
	w.lasting, giveUp = context.WithCancel(withValuesOf{context.Background(), ctx})
	defer giveUp()
	w.handling, end = context.WithCancel(withValuesOf{q.client.lifetime, ctx})
	defer end()
	w.stopping, w.stop = context.WithCancel(ctx)
	defer w.stop()
	if o.gracePeriod != Forever {
		w.graceEnded = make(chan struct{})
		go w.endGrace(giveUp)
	}

	w.release(o.concurrency)
	go w.finishLoop()
	defer close(w.succeeded)
	w.takeLoop()
	for i := 0; i < o.concurrency; i++ {
		<-w.free
	}
	w.finishing.Wait()
	return namedIfUnknown(w.failure, queueCall, q.name)
}

// isStopping also asks the caller's context, whose end a handler may see before it has reached w.stopping.
func (w *worker) isStopping() bool { return w.caller.Err() != nil || w.stopping.Err() != nil }

// fail stops the worker. Work returns the first such error. The caller must have a slot.
func (w *worker) fail(err error) {
	w.failOnce.Do(func() { w.failure = err })
	w.stop()
}

// endGrace then also gives up on the open requests, because the supervisor's SIGKILL follows.
func (w *worker) endGrace(giveUp func()) {
	if <-w.stopping.Done(); sleep(w.lasting, w.gracePeriod) {
		close(w.graceEnded)
		sleep(w.lasting, stuckTime+lastRequestTime)
		giveUp()
	}
}

func (w *worker) release(slots int) {
	for ; slots > 0; slots-- {
		w.free <- struct{}{}
	}
}

// start gives each job one of the caller's slots. Call it inside the step that took them: the end of a step waits for
// OnError, and nothing extends their holds until they start.
func (w *worker) start(jobs []*Job) {
	for _, job := range jobs {
		go w.run(job)
	}
}

// takeLoop keeps one waiting take open while any slot is free, until the stop.
func (w *worker) takeLoop() {
	for !w.isStopping() {
		if w.lapses.Load() > 0 { // it could take its own jobs again
			sleep(w.stopping, retryPause)
			continue
		}
		select {
		case first := <-w.free:
			slots := len(gather(first, w.free))
			w.release(slots - w.take(slots))
		case <-w.stopping.Done():
		}
	}
}

// take starts up to count jobs. It is withdrawn at a stop or a lapse, but not right after it was sent. It may already
// have its jobs, which would lose a try and stay held.
func (w *worker) take(count int) (started int) {
	if w.isStopping() {
		return 0
	}
	taking, withdraw := context.WithCancel(w.lasting)
	defer withdraw()
	go func() {
		defer withdraw()
		for sleep(taking, retryPause); w.lapses.Load() == 0 && await(taking, w.stopping, w.lapsed, Forever); {
		}
	}()
	var answer takeAnswer
	err := w.retry(taking, "take jobs", func(r round) (err error) {
		answer, err = w.waitForJobs(taking, r, count)
		w.start(answer.jobs)
		return err
	})
	if err != nil && taking.Err() == nil && !w.isStopping() {
		w.fail(err)
	}
	return len(answer.jobs)
}

// finishLoop sends the finishes, without waiting for more to come.
func (w *worker) finishLoop() {
	unanswered := make(chan struct{}, maxFinishRequests)
	for first := range w.succeeded {
		unanswered <- struct{}{}
		go w.finish(gather(first, w.succeeded), func() { <-unanswered })
	}
}

// finish also takes new jobs for the slots of the finished ones. It calls makeWay once, after its first request.
func (w *worker) finish(tries []*jobTry, makeWay func()) {
	w.finishing.Add(1)
	defer w.finishing.Done()
	receipts := make([]string, len(tries))
	for i, t := range tries {
		receipts[i] = t.job.Receipt
	}
	var answer takeAnswer
	err := w.retry(w.lasting, "finish jobs", func(r round) (err error) {
		count := 0 // a request that is repeated would use up a try of other jobs each time
		if r.isFirst {
			defer makeWay()
			if !w.isStopping() && w.lapses.Load() == 0 {
				count = len(tries)
			}
		}
		answer, err = w.finishAndTake(r, takeOrder{receipts, count})
		w.start(answer.jobs)
		return err
	})
	if err != nil && !w.isStopping() {
		w.fail(err)
	}
	for i, t := range tries {
		outcome := err
		if err == nil && answer.isLost(i) {
			outcome = t.job.lossError()
		}
		t.job.endSettling(outcome)
		w.conclude(t, "finish the job", outcome)
	}
	w.release(len(tries) - len(answer.jobs))
}

// gather returns the first value and those that are ready now, for one request. It lets the goroutines that can run go
// first, because the handlers of one answer would otherwise end just after the request has left.
func gather[T any](first T, more <-chan T) []T {
	const maxYields = 3 // handlers that compute must not hold the request back for long
	limit := smaller(cap(more), maxJobsPerTake)
	for i := 0; i < maxYields && 1+len(more) < limit; i++ {
		runtime.Gosched()
	}
	values := make([]T, smaller(1+len(more), limit))
	values[0] = first
	for i := 1; i < len(values); i++ {
		values[i] = <-more
	}
	return values
}
