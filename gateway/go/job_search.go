package distrikv

import (
	"context"
	"net/http"
	"time"
)

// A FoundJob is the result of [Queue.Find].
type FoundJob struct {
	ListedJob
	State JobState
	// DiedAt is as in a [DeadJob]. A dead job has its whole Error, and no DueAt.
	DiedAt time.Time
}

// Find returns a job with its state, or ErrNotFound. As Cancel and Start do, it searches the queue, which takes seconds in a long one.
func (q *Queue) Find(ctx context.Context, id string) (FoundJob, error) {
	var item struct {
		listedJobJSON
		State JobState
	}
	if err := q.search(ctx, http.MethodGet, harmless, id, func(answer *reply) error { return readJSON(answer, &item) }); err != nil {
		return FoundJob{}, err
	}
	return FoundJob{item.toListed(item.toEntry()), item.State, timeIfSet(item.DiedAtMs)}, nil
}

// Cancel deletes a job that is ready, delayed or dead. It returns ErrNotFound, or ErrJobHeld if a worker has the job.
// After ErrUnknownOutcome, a job that is gone was either cancelled or finished.
func (q *Queue) Cancel(ctx context.Context, id string) error {
	return q.changeJob(ctx, http.MethodDelete, id)
}

// Start ends a job's delay, if it has one. It returns ErrNotFound, ErrJobHeld, or ErrConditionFailed if the job is dead.
func (q *Queue) Start(ctx context.Context, id string) error {
	return q.changeJob(ctx, http.MethodPost, id)
}

func (q *Queue) changeJob(ctx context.Context, method, id string) error {
	return q.search(ctx, method, idempotent, id, func(answer *reply) error { return answer.expect(http.StatusNoContent) })
}

func (q *Queue) search(ctx context.Context, method string, e effect, id string, read func(*reply) error) error {
	ctx, s := q.client.begin(ctx, queueCall, q.name)
	if q.err != nil {
		return s.end(q.err)
	}
	if id == "" {
		return s.end(emptyIDError())
	}
	r := q.request(method, "/v1/jobs/", e)
	r.query.add("id", id)
	r.isSearch = true
	inDoubt, err := q.client.exchange(ctx, r, q.client.checkingRoute(read))
	mayHaveWritten := inDoubt && e != harmless
	if mayHaveWritten && isAny(err, ErrNotFound) {
		err = newError(ErrUnknownOutcome, "the job is gone, but an earlier attempt may have succeeded")
	}
	return s.end(finalError(err, mayHaveWritten))
}

func emptyIDError() *Error { return newError(ErrBadRequest, "the job's ID is empty") }
