package distrikv

import (
	"context"
	"net/http"
	"strconv"
	"sync"
	"time"
)

// A jobState is what this process knows about a receipt.
type jobState int

const (
	jobHeld    jobState = iota
	jobSettled          // this Job has finished it, or given it back
	jobLost
)

// A Job is one try of a job that was taken. Its methods are safe for concurrent use. They return ErrJobLost once its
// receipt has ended: another worker has taken the job, or it was finished or given back.
type Job struct {
	// ID is the one that Add has returned. It stays the same for all tries.
	ID    string
	Value []byte
	// ContentType is empty if the job has none, or has "application/octet-stream".
	ContentType string
	// Try is 1 at first.
	Try int
	// Receipt lets another process finish this try, over HTTP or with [Client.JobOf].
	Receipt string

	client  *Client
	deletes []Op

	mu       sync.Mutex // guards the rest
	state    jobState
	settling int // running calls that end the receipt; an extension can see their effect before their reply
}

// JobOf returns the job of a receipt. It has only ID and Receipt.
func (c *Client) JobOf(receipt string) (*Job, error) {
	id, deletes, err := parseReceipt(receipt)
	if err != nil {
		return nil, err
	}
	return &Job{ID: id, Receipt: receipt, client: c, deletes: deletes}, nil
}

// readJob takes the reply to a take.
func (c *Client) readJob(r *reply) (*Job, error) {
	job, err := c.JobOf(r.header("X-Receipt"))
	try, tryErr := strconv.Atoi(r.header("X-Try"))
	if r.StatusCode != http.StatusOK || err != nil || tryErr != nil {
		return nil, r.failure()
	}
	entry := (&entryJSON{ValueBytes: r.content, ContentType: r.header("Content-Type")}).toEntry()
	job.Value, job.ContentType, job.Try = entry.Value, entry.ContentType, try
	return job, nil
}

// Finish deletes the job. It runs the operations in the same atomic batch, so they take effect exactly once,
// however often the job is tried. It works after the hold has expired, until another worker takes the job.
func (j *Job) Finish(ctx context.Context, ops ...Op) (err error) {
	if len(ops) > 0 {
		_, err = j.client.Atomic(ctx, append(ops[:len(ops):len(ops)], j.OpFinish()))
		return err
	}
	j.beginSettling()
	defer func() { j.endSettling(err) }()
	return j.client.send(ctx, j.request(http.MethodDelete), j.replyReader())
}

// OpFinish is the operation of [Job.Finish], for [Client.Atomic] or a transaction. It runs before their other writes.
func (j *Job) OpFinish() Op {
	op := Op{typ: finishJobOp, job: j}.with(nil, 0)
	if j == nil || j.deletes == nil { // or the other writes would commit without a finish
		op.err = newError(ErrBadRequest, "the job has no receipt; get it from its queue, or with JobOf")
	}
	return op
}

// GiveBack returns the job to its queue, where it is due after the delay. This try stays used.
func (j *Job) GiveBack(ctx context.Context, delay time.Duration) (err error) {
	r := j.request(http.MethodPost)
	r.query.add("delay", durationText(larger(delay, 0)))
	j.beginSettling()
	defer func() { j.endSettling(err) }()
	inDoubt, err := j.client.exchange(ctx, r, j.replyReader())
	if inDoubt && isAny(err, ErrJobLost) { // an earlier attempt has probably ended the receipt
		return nil
	}
	return finalError(err, inDoubt)
}

// Extend makes the hold last for this time from now.
func (j *Job) Extend(ctx context.Context, hold time.Duration) error {
	return j.extend(ctx, hold, j.client.config.Timeout)
}

func (j *Job) extend(ctx context.Context, hold, timeout time.Duration) error {
	r := j.request(http.MethodPost)
	r.query.add("hold", durationText(hold))
	r.timeout = timeout
	err := j.client.send(ctx, r, j.replyReader())
	j.mu.Lock()
	defer j.mu.Unlock()
	j.noteLossLocked(err)
	return err
}

// Err returns ErrJobLost if a node has reported that the receipt has ended, unless this Job has ended it.
func (j *Job) Err() error {
	if j.currentState() == jobLost {
		return j.lossError()
	}
	return nil
}

func (j *Job) request(method string) request {
	return request{method: method, path: "/v1/receipts/" + j.Receipt, pool: urgentPool, effect: idempotent, lane: lane{isWrite: true}}
}

func (j *Job) replyReader() func(*reply) error {
	return j.client.checkingRoute(func(answer *reply) error {
		err := answer.expect(http.StatusNoContent)
		if isAny(err, ErrConditionFailed) {
			return j.lossError()
		}
		return err
	})
}

func (j *Job) lossError() *Error {
	err := newError(ErrConditionFailed, "the job's receipt has ended: another worker has taken it, or it was finished or given back")
	err.lostJob = j
	return err
}

func (j *Job) currentState() jobState {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.state
}

func (j *Job) beginSettling() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.settling++
}

func (j *Job) endSettling(err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.settling--; err == nil {
		j.state = jobSettled
	}
	j.noteLossLocked(err)
}

func (j *Job) noteLossLocked(err error) {
	if failure, _ := err.(*Error); failure != nil && failure.lostJob == j && j.state == jobHeld && j.settling == 0 {
		j.state = jobLost
	}
}
