package distrikv

import (
	"context"
	"net/http"
	"time"
)

// A DeadJob was set aside.
type DeadJob struct {
	ID          string
	Value       []byte
	ContentType string
	// Error says why. It, Tries and DiedAt are zero for a job that release 0.8.0 has set aside.
	Error  string
	Tries  int
	DiedAt time.Time
}

// EachDead calls fn once for each job that was dead at the start, page by page. It stops at the first error of fn, and returns it.
func (q *Queue) EachDead(ctx context.Context, fn func(DeadJob) error) error {
	return q.eachJob(ctx, q.deadRequest(http.MethodGet, harmless), func(item *listedJobJSON, entry Entry) error {
		return fn(DeadJob{ID: item.ID, Value: entry.Value, ContentType: entry.ContentType, Error: item.Error, Tries: item.Tries,
			DiedAt: timeIfSet(item.DiedAtMs)})
	})
}

// Revive puts a dead job back into the queue with all its tries, or returns ErrNotFound.
func (q *Queue) Revive(ctx context.Context, id string) error {
	return q.changeOne(ctx, http.MethodPost, id)
}

// Drop deletes a dead job, or returns ErrNotFound.
func (q *Queue) Drop(ctx context.Context, id string) error {
	return q.changeOne(ctx, http.MethodDelete, id)
}

// ReviveAll revives the dead jobs, and returns their number. Like [Client.DeleteAll], it is not atomic.
func (q *Queue) ReviveAll(ctx context.Context) (int64, error) {
	return q.change(ctx, q.deadRequest(http.MethodPost, idempotent))
}

// DropAll deletes the dead jobs, and returns their number. Like [Client.DeleteAll], it is not atomic.
func (q *Queue) DropAll(ctx context.Context) (int64, error) {
	return q.change(ctx, q.deadRequest(http.MethodDelete, idempotent))
}

func (q *Queue) changeOne(ctx context.Context, method, id string) error {
	if id == "" {
		_, s := q.client.begin(ctx, queueCall, q.name)
		return s.end(emptyIDError())
	}
	r := q.deadRequest(method, unrepeatable) // a repeat would report that the job is missing
	r.query.add("id", id)
	_, err := q.change(ctx, r)
	return err
}

func (q *Queue) change(ctx context.Context, r request) (count int64, err error) {
	err = q.eachPage(ctx, r, func(page *jobPageJSON) error {
		count += page.Revived + page.Deleted
		return nil
	})
	return count, err
}

func (q *Queue) deadRequest(method string, e effect) request {
	return q.request(method, "/v1/dead/", e)
}
