package distrikv

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf8"
)

const maxErrorTextBytes = 4 << 10

// A jobState is what this process knows about a receipt.
type jobState int

const (
	jobHeld    jobState = iota
	jobSettled          // this Job has finished it, given it back or set it aside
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

	client   *Client
	queue    string
	stopping <-chan struct{}

	mu         sync.Mutex // guards the rest
	state      jobState
	settling   int           // running calls that end the receipt; an extension can see their effect before their reply
	extending  chan struct{} // full while an extension runs; nil before the first
	askedUntil time.Time     // the end of the hold that Extend has asked for; guarded by extending instead
}

// JobOf returns the job of a receipt. It has only ID and Receipt.
func (c *Client) JobOf(receipt string) (*Job, error) {
	id, queue, _, err := parseReceipt(receipt)
	if err != nil {
		return nil, err
	}
	return &Job{ID: id, Receipt: receipt, client: c, queue: queue}, nil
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
func (j *Job) Finish(ctx context.Context, ops ...Op) error {
	ctx, s := j.client.begin(ctx, finishCall, j.queue)
	return s.endKeepingName(j.finish(ctx, ops))
}

func (j *Job) finish(ctx context.Context, ops []Op) (err error) {
	if len(ops) > 0 {
		_, err = j.client.atomic(ctx, append(ops[:len(ops):len(ops)], j.OpFinish()), &noOptions, j.client.writesOnce(&noOptions))
		return err
	}
	j.beginSettling()
	defer func() { j.endSettling(err) }()
	return j.client.send(ctx, j.request(http.MethodDelete), j.replyReader())
}

// OpFinish is the operation of [Job.Finish], for [Client.Atomic] or a transaction. It runs before their other writes.
func (j *Job) OpFinish() Op {
	op := Op{typ: finishJobOp, job: j}.with(nil, 0)
	if j == nil || j.client == nil {
		op.err = newError(ErrBadRequest, "the job has no receipt; get it from its queue, or with JobOf")
	} else {
		op.queue = j.queue
	}
	return op
}

// GiveBack returns the job to its queue, where it is due after the delay. This try stays used.
func (j *Job) GiveBack(ctx context.Context, delay time.Duration) error {
	return j.end(ctx, j.giveBackRequest("delay", delay))
}

// GiveBackWithError is like [Job.GiveBack], and the job keeps the first line of the text as [ListedJob.Error].
func (j *Job) GiveBackWithError(ctx context.Context, delay time.Duration, text string) error {
	return j.end(ctx, j.retryRequest(delay, text))
}

// Snooze is like [Job.GiveBack], but this try is not counted. Use it to wait for something, such as a rate limit.
func (j *Job) Snooze(ctx context.Context, delay time.Duration) error {
	return j.end(ctx, j.giveBackRequest("snooze", delay))
}

// SetAside makes the job dead at once. The first 4 KiB of the text are kept with it, as [DeadJob.Error].
func (j *Job) SetAside(ctx context.Context, text string) error {
	return j.end(ctx, j.setAsideRequest(text))
}

func (j *Job) giveBackRequest(parameter string, delay time.Duration) request {
	r := j.request(http.MethodPost)
	r.query.add(parameter, durationText(larger(delay, 0)))
	return r
}

func (j *Job) retryRequest(delay time.Duration, text string) request {
	r := j.giveBackRequest("delay", delay)
	r.setHeader("X-Job-Error", url.PathEscape(validPrefix(text, maxErrorHeaderBytes)))
	return r
}

func (j *Job) setAsideRequest(text string) request {
	r := j.request(http.MethodPost)
	r.query, r.body = "dead=true", validPrefix(text, maxErrorTextBytes)
	return r
}

// validPrefix returns the start of the text as valid UTF-8.
func validPrefix(text string, maxBytes int) string {
	text = strings.ToValidUTF8(text, string(utf8.RuneError))
	return strings.ToValidUTF8(text[:smaller(len(text), maxBytes)], "") // drops a cut character
}

// end sends a request that ends the receipt, and whose repeat is refused.
func (j *Job) end(ctx context.Context, r request) error {
	ctx, s := j.client.begin(ctx, queueCall, j.queue)
	return s.end(j.settle(ctx, r))
}

func (j *Job) settle(ctx context.Context, r request) (err error) {
	j.beginSettling()
	defer func() { j.endSettling(err) }()
	inDoubt, err := j.client.exchange(ctx, r, j.replyReader())
	if inDoubt && isAny(err, ErrJobLost) { // an earlier attempt has probably ended the receipt
		return nil
	}
	return finalError(err, inDoubt)
}

// Extend makes the hold last for this time from now. [Queue.Work] does not shorten it.
func (j *Job) Extend(ctx context.Context, hold time.Duration) error {
	ctx, s := j.client.begin(ctx, queueCall, j.queue)
	return s.end(j.oneExtensionAtATime(ctx, func() error {
		err := j.extend(ctx, hold, j.client.config.Timeout)
		if err == nil || isAny(err, ErrUnknownOutcome) {
			j.askedUntil = time.Now().Add(smaller(hold, maxHold))
		}
		return err
	}))
}

// renew is the worker's extension.
func (j *Job) renew(ctx context.Context, hold, timeout time.Duration) error {
	ctx, s := j.client.begin(ctx, queueCall, j.queue)
	err := j.oneExtensionAtATime(ctx, func() error { return j.extend(ctx, larger(hold, time.Until(j.askedUntil)), timeout) })
	return s.endBackground(ctx, err)
}

// oneExtensionAtATime keeps a shorter extension from overtaking a longer one.
func (j *Job) oneExtensionAtATime(ctx context.Context, extend func() error) error {
	j.mu.Lock()
	if j.extending == nil {
		j.extending = make(chan struct{}, 1)
	}
	j.mu.Unlock()
	select {
	case j.extending <- struct{}{}:
		defer func() { <-j.extending }()
		return extend()
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (j *Job) extend(ctx context.Context, hold, timeout time.Duration) error {
	r := j.request(http.MethodPost)
	r.query.add("hold", durationText(hold))
	r.setHeader("X-Worker", workerName())
	r.timeout = timeout
	err := j.client.send(ctx, r, j.replyReader())
	j.mu.Lock()
	defer j.mu.Unlock()
	j.noteLossLocked(err)
	return err
}

// Stopping returns a channel that is closed when the job's worker stops. The handler may still complete the job, or save
// its progress and return an error. Outside of [Queue.Work], the channel is never closed.
func (j *Job) Stopping() <-chan struct{} { return j.stopping }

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
	err := newError(ErrConditionFailed, "the job's receipt has ended: another worker has taken it, or it was finished, cancelled or given back")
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
