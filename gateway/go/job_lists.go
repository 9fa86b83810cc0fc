package distrikv

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// A JobState selects the jobs that [Queue.Jobs] lists. For dead ones, use [Queue.EachDead].
type JobState string

// The states that [QueueStatus] counts.
const (
	JobsReady   JobState = "ready"
	JobsHeld    JobState = "held"
	JobsDelayed JobState = "delayed"
	JobsDead    JobState = "dead" // only in a [FoundJob]
)

// A ListedJob describes a job that [Queue.Jobs] has seen, without taking it.
type ListedJob struct {
	ID          string
	Value       []byte
	ContentType string
	// DueAt is when it was added, or when its delay ends.
	DueAt time.Time
	// Tries counts those that have begun.
	Tries int
	// Worker is the holder's "HOST:PID", if it has given one. It and HoldLeft are set only for a held job.
	Worker   string
	HoldLeft time.Duration
	// Error is the first line of the last failed try's error, or empty.
	Error string
}

// A ListedQueue is a queue's name with its counts.
type ListedQueue struct {
	Name string
	QueueStatus
}

// A QueueList is the result of [Client.Queues].
type QueueList struct {
	// Queues are sorted by name.
	Queues []ListedQueue
	// Incomplete is empty, unless the list may lack queues. It then says why, and what to do.
	Incomplete string
}

type listedJobJSON struct {
	entryJSON
	ID, Worker, Error string
	Tries             int
	DueAtMs           int64 `json:"due_at_ms"`
	DiedAtMs          int64 `json:"died_at_ms"`
	HoldLeftMs        int64 `json:"hold_left_ms"`
}

func (j *listedJobJSON) toListed(entry Entry) ListedJob {
	return ListedJob{ID: j.ID, Value: entry.Value, ContentType: entry.ContentType, DueAt: timeIfSet(j.DueAtMs),
		Tries: j.Tries, Worker: j.Worker, HoldLeft: time.Duration(j.HoldLeftMs) * time.Millisecond, Error: j.Error}
}

func timeIfSet(unixMs int64) time.Time {
	if unixMs == 0 {
		return time.Time{}
	}
	return time.UnixMilli(unixMs)
}

type jobPageJSON struct {
	Items            []listedJobJSON
	Revived, Deleted int64
	Cursor           string
}

// Queues lists the queues in a folder such as "shop/" and in its subfolders, or in the whole cluster for "".
// A user sees those that its grants cover.
func (c *Client) Queues(ctx context.Context, folder string) (list QueueList, err error) {
	if folder != "" && !strings.HasSuffix(folder, "/") {
		folder += "/" // or the route would take it for a queue
	}
	const route = "/v1/queues/"
	r := request{method: http.MethodGet, path: route + folder, escapedPath: route + url.PathEscape(folder), key: folder}
	if fragilityOf(folder) == fragileInside {
		r.fragility = fragileInside
	}
	var body struct {
		Queues     *[]queueStatusJSON
		Incomplete string
	}
	ctx, s := c.begin(ctx, queueCall, folder)
	err = c.send(ctx, r, c.checkingRoute(func(answer *reply) error {
		if err := readJSON(answer, &body); err != nil || body.Queues != nil {
			return err
		}
		return newError(ErrBadRequest, "%v has not listed the folder %q: a proxy may have dropped its final slash", answer.node.url, folder)
	}))
	if err = s.end(err); err != nil {
		return list, err
	}
	for _, item := range *body.Queues {
		list.Queues = append(list.Queues, ListedQueue{item.Name, item.toStatus()})
	}
	list.Incomplete = body.Incomplete
	return list, nil
}

// Jobs calls fn for each job in a state, page by page. Ready jobs come in the order in which they will be taken.
// It stops at the first error of fn, and returns it.
func (q *Queue) Jobs(ctx context.Context, state JobState, fn func(ListedJob) error) error {
	r := q.request(http.MethodGet, "/v1/jobs/", harmless)
	r.query.add("state", string(state))
	return q.eachJob(ctx, r, func(item *listedJobJSON, entry Entry) error { return fn(item.toListed(entry)) })
}

func (q *Queue) eachJob(ctx context.Context, first request, visit func(*listedJobJSON, Entry) error) error {
	return q.eachPage(ctx, first, func(page *jobPageJSON) (err error) {
		for i := 0; err == nil && i < len(page.Items); i++ {
			err = visit(&page.Items[i], page.Items[i].toEntry())
		}
		return err
	})
}

func (q *Queue) eachPage(ctx context.Context, first request, visit func(*jobPageJSON) error) error {
	r := first
	if r.method != http.MethodGet {
		r.query.add("cursor", firstCursor)
	}
	for {
		var page jobPageJSON
		err := q.call(ctx, r, func(answer *reply) error { return readJSON(answer, &page) })
		if err == nil {
			err = visit(&page)
		}
		if err != nil || page.Cursor == "" {
			return err
		}
		r = first
		r.query.add("cursor", page.Cursor)
	}
}
