package distrikv

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// A Queue holds jobs, each of which runs at least once or is set aside. It is safe for concurrent use.
type Queue struct {
	client     *Client
	name, base string
	err        error // of a bad name
}

// QueueStatus counts the jobs of a queue.
type QueueStatus struct {
	// Ready jobs are due and not held. Dead ones were set aside.
	Ready, Held, Delayed, Dead int64
	// OldestAge is the age of the oldest job that is due or held, or zero.
	OldestAge time.Duration
	// Capped is true if a count has stopped at 10,000.
	Capped bool
	// Paused is true between [Queue.Pause] and [Queue.Resume].
	Paused bool
}

type queueStatusJSON struct {
	QueueStatus
	Name        string
	OldestAgeMs int64 `json:"oldest_age_ms"`
}

func (j queueStatusJSON) toStatus() QueueStatus {
	j.OldestAge = time.Duration(j.OldestAgeMs) * time.Millisecond
	return j.QueueStatus
}

// Queue returns the job queue with a name such as "shop/mail". It needs no creation. If the name is invalid,
// each of its calls returns ErrBadRequest.
func (c *Client) Queue(name string) *Queue {
	base, err := queueBase(name)
	return &Queue{c, name, base, err}
}

// Add stores a job of up to 1 MiB, and returns its ID. It takes [Delay], [ContentType] and [IdempotencyKey].
func (q *Queue) Add(ctx context.Context, value []byte, opts ...Option) (id string, err error) {
	ctx, s := q.client.begin(ctx, addCall, q.name)
	add := q.addOp(value, opts, kindIdempotency)
	puts, err := q.client.nameJobs(ctx, []Op{add}, add.options)
	if err != nil {
		return "", s.end(err)
	}
	puts[0].isBare = !add.options.has(kindIdempotency)
	if _, err = q.client.do(ctx, puts[0], add.options); err != nil {
		return "", s.end(err)
	}
	return jobIDOf(puts[0].key), s.end(nil)
}

// OpAdd is the operation of [Queue.Add], for a batch or a transaction. Each use adds a new job, whose ID is in [Result.JobID].
func (q *Queue) OpAdd(value []byte, opts ...Option) Op { return q.addOp(value, opts, 0) }

func (q *Queue) addOp(value []byte, opts []Option, ofCall optionKind) Op {
	op := Op{typ: addJobOp, key: q.base, queue: q.name, value: string(value)}.with(opts, ofCall)
	if q.err != nil {
		op.err = q.err
	} else if len(value) > maxJobBytes {
		op.err = newError(ErrTooLarge, "the job has %d bytes; the limit is %d", len(value), maxJobBytes)
	}
	return op
}

// Take waits for a job, through outages as [Client.Wait] does, and holds it. It takes [Hold] and [Tries].
// The caller must finish the job or extend its hold in time. [Queue.Work] does both.
func (q *Queue) Take(ctx context.Context, opts ...Option) (*Job, error) {
	ctx, s := q.client.begin(ctx, takeCall, q.name)
	o, err := q.parseOptions("Take", takeKinds, opts)
	if err != nil {
		return nil, s.end(err)
	}
	for {
		job, err := q.take(ctx, o, true)
		if job != nil || err != nil && !q.client.outlasts(ctx, finalError(err, false)) {
			return job, s.end(err)
		}
		if err != nil {
			sleep(ctx, retryPause)
		}
	}
}

// TryTake is like [Queue.Take], but returns ErrNotFound if no job is due.
func (q *Queue) TryTake(ctx context.Context, opts ...Option) (*Job, error) {
	ctx, s := q.client.begin(ctx, takeCall, q.name)
	o, err := q.parseOptions("TryTake", takeKinds, opts)
	if err != nil {
		return nil, s.end(err)
	}
	job, err := q.take(ctx, o, false)
	if job == nil && err == nil {
		err = newError(ErrNotFound, "no job is due")
	}
	return job, s.end(err)
}

// take makes one call, and returns nil if no job was due. It is not resent once it may have arrived, because it could hold two jobs.
func (q *Queue) take(ctx context.Context, o *jobOptions, waits bool) (job *Job, err error) {
	r := q.takeRequest(o)
	if waits {
		defer q.client.letWait(&r, lockSlice)()
	}
	err = q.send(ctx, r, func(answer *reply) (err error) {
		if answer.StatusCode != http.StatusNoContent {
			job, err = q.client.readJob(answer)
		}
		return err
	})
	return job, err
}

func (q *Queue) takeRequest(o *jobOptions) request {
	r := q.request(http.MethodPost, "/v1/take/", unrepeatable)
	r.query.add("hold", durationText(o.hold))
	r.query.add("tries", strconv.Itoa(o.tries))
	r.setHeader("X-Worker", workerName())
	return r
}

// letWait makes a take wait for at least this time. Call the result when the take has ended.
func (c *Client) letWait(r *request, slice time.Duration) (ended func()) {
	c.openWaits.Add(1)
	if r.waits, r.pool = true, waitPool; slice > 0 && c.hasQueues.Load() { // the first answer must come at once, see waitFor
		r.wait = larger(slice, c.stretched(keySlice))
	}
	return func() { c.openWaits.Add(-1) }
}

// Status counts the queue's jobs.
func (q *Queue) Status(ctx context.Context) (QueueStatus, error) {
	var body queueStatusJSON
	err := q.call(ctx, q.request(http.MethodGet, "/v1/queues/", harmless), func(answer *reply) error { return readJSON(answer, &body) })
	return body.toStatus(), err
}

// Pause keeps all workers from taking the queue's jobs, until [Queue.Resume]. Adds and running jobs go on.
func (q *Queue) Pause(ctx context.Context) error { return q.setPause(ctx, http.MethodPut) }

// Resume ends a pause, if there is one.
func (q *Queue) Resume(ctx context.Context) error { return q.setPause(ctx, http.MethodDelete) }

func (q *Queue) setPause(ctx context.Context, method string) error {
	return q.call(ctx, q.request(method, "/v1/paused/", idempotent), func(answer *reply) error { return answer.expect(http.StatusNoContent) })
}

func (q *Queue) request(method, route string, e effect) request {
	r := request{method: method, path: route + q.name, escapedPath: route + url.PathEscape(q.name), fragility: fragilityOf(q.name), effect: e}
	r.lane, r.key = q.client.shards.laneOf(OpGet(q.base))
	r.lane.isWrite = e != harmless
	return r
}

// call sends a request for the application.
func (q *Queue) call(ctx context.Context, r request, read func(*reply) error) error {
	ctx, s := q.client.begin(ctx, queueCall, q.name)
	return s.end(q.send(ctx, r, read))
}

func (q *Queue) send(ctx context.Context, r request, read func(*reply) error) error {
	if q.err != nil {
		return q.err
	}
	return q.client.send(ctx, r, q.client.checkingRoute(read))
}

// checkingRoute reports a 404 that is not a node's ErrNotFound. It is final only if all nodes answer so and no queue
// has ever been served, because some proxies answer so while they have no backend.
func (c *Client) checkingRoute(read func(*reply) error) func(*reply) error {
	refusing := map[*node]bool{}
	return func(answer *reply) error {
		if answer.StatusCode < http.StatusMultipleChoices {
			c.hasQueues.Store(true)
		}
		if answer.StatusCode != http.StatusNotFound || answer.reportedError().Code == ErrNotFound {
			return read(answer)
		}
		code := ErrUnavailable
		if refusing[answer.node] = true; !c.hasQueues.Load() && c.nodes.areAllAmong(refusing) {
			code = ErrBadRequest
		}
		return newError(code, "%v does not serve job queues: a proxy may block their routes", answer.node.url)
	}
}

func readJSON(r *reply, body any) error {
	if r.StatusCode != http.StatusOK || json.Unmarshal(r.content, body) != nil {
		return r.failure()
	}
	return nil
}
