package distrikv

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"sync"
	"time"
)

// A step that has failed for this long is an outage. A failover takes less.
const outageTime = 3 * time.Second

// A round is one call of a step that the worker repeats.
type round struct {
	isFirst bool
	overdue *time.Timer // reports an outage
}

// An outage lasts until all of its steps have ended, and the worker has had an answer.
type outage struct {
	mu    sync.Mutex // guards the rest
	steps int
	since time.Time // zero if there is none
	ended time.Time // of the last one
}

// retry repeats a step until it has an answer or a lasting refusal, or ctx ends. After a stop, a step gets no new round
// once it has taken the client's timeout.
func (w *worker) retry(ctx context.Context, step string, try func(round) error) error {
	var refused refusals
	started, isInOutage := time.Now(), false
	var joining sync.Once // guards isInOutage
	join := func(cause func() error) {
		if w.outage.hasJustEndedAfter(started) { // this step is the rest of it
			return
		}
		joining.Do(func() {
			isInOutage = true
			if w.joinOutage(started) {
				w.report(nil, fmt.Errorf("cannot %s, and will keep trying: %w", step, cause()))
			}
		})
	}
	// The client's timeout may be long. A shorter one would abandon the jobs that a slow commit claims.
	overdue := time.AfterFunc(outageTime, func() { join(w.whyNoAnswer) })
	defer overdue.Stop()
	for rounds := 1; ; rounds++ {
		err := try(round{rounds == 1, overdue})
		isAnswered, elapsed := err == nil || isAny(err, ErrJobLost), time.Since(started)
		if isAnswered || ctx.Err() != nil || refused.isDefinite(err) || isAny(err, ErrClosed, ErrTooLarge) ||
			w.isStopping() && elapsed >= w.queue.client.config.Timeout {
			joining.Do(func() {}) // waits for the timer's report, or prevents it
			w.endStep(isInOutage, isAnswered)
			return err
		}
		if elapsed < outageTime-earlyAttempt {
			sleep(ctx, retryPause)
		} else {
			join(func() error { return err })
			sleep(ctx, growingDelay(retryPause, time.Second, rounds))
		}
	}
}

// whyNoAnswer makes a short call of its own, because an open one does not tell why its attempts fail.
func (w *worker) whyNoAnswer() error {
	r := w.queue.request(http.MethodGet, "/v1/queues/", harmless)
	r.pool, r.timeout = urgentPool, earlyAttempt
	if err := w.queue.send(w.lasting, r, func(answer *reply) error { return answer.expect(http.StatusOK) }); err != nil {
		return err
	}
	return newError(ErrUnavailable, "the queue can be read, but this request has had no answer for %v", outageTime)
}

func (o *outage) hasJustEndedAfter(t time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.ended.After(t) && time.Since(o.ended) < outageTime
}

// joinOutage reports whether the outage is new.
func (w *worker) joinOutage(since time.Time) (isNew bool) {
	o := &w.outage
	o.mu.Lock()
	defer o.mu.Unlock()
	o.steps++
	if isNew = o.since.IsZero(); isNew {
		o.since = since
	}
	return isNew
}

func (w *worker) endStep(wasInOutage, isAnswered bool) {
	o := &w.outage
	o.mu.Lock()
	defer o.mu.Unlock()
	if wasInOutage {
		o.steps--
	}
	if isAnswered && o.steps == 0 && !o.since.IsZero() {
		log.Printf("distrikv: queue %s: the outage has ended after %v", w.queue.name, time.Since(o.since).Round(time.Second))
		o.since, o.ended = time.Time{}, time.Now()
	}
}
