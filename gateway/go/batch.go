package distrikv

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
)

const keysPerRequest = 1000

// Batch runs operations that succeed or fail independently. It always returns one result for each, and also the first
// failure among them. It takes [FromReplica], [InSession] and [IdempotencyKey]. A check beside a write needs [Client.Atomic]:
// here nothing runs, and the error is [ErrBadRequest].
func (c *Client) Batch(ctx context.Context, ops []Op, opts ...Option) ([]Result, error) {
	ctx, s := c.begin(ctx, batchCall, firstSubject(ops))
	o, err := parseOptions("Batch", readKinds|writeKinds, opts)
	if err == nil && contains(ops, checkOp) && hasWrite(ops) {
		err = newError(ErrBadRequest, "a check stops the writes beside it only in an atomic batch; use Atomic, or send the check separately")
	}
	if err != nil || len(ops) == 0 {
		err = named(err, s.operation, s.key)
		return newBatchProgress(ops).finish(false, err), s.end(err)
	}
	results := c.batch(ctx, ops, o)
	for i := range results {
		if results[i].Err != nil {
			return results, s.endKeepingName(results[i].Err)
		}
	}
	return results, s.end(nil)
}

func firstSubject(ops []Op) string {
	if len(ops) == 0 {
		return ""
	}
	return ops[0].subject()
}

func hasWrite(ops []Op) bool {
	for i := range ops {
		if ops[i].typ != nil && ops[i].typ.isWrite {
			return true
		}
	}
	return false
}

// Atomic runs all operations or none, on any keys. If one fails, [Error.Index] names it. It takes the options of
// [Client.Batch]. A batch with both gets and writes cannot be idempotent, so it is not resent once it may have arrived.
func (c *Client) Atomic(ctx context.Context, ops []Op, opts ...Option) ([]Result, error) {
	ctx, s := c.begin(ctx, atomicCall, firstSubject(ops))
	o, err := parseOptions("Atomic", readKinds|writeKinds, opts)
	if err != nil {
		return nil, s.end(err)
	}
	results, err := c.atomic(ctx, ops, o, c.writesOnce(o))
	return results, s.endKeepingName(err)
}

// GetMany reads any number of keys, not atomically. The map lacks the missing ones. It takes the options of [Client.Get].
func (c *Client) GetMany(ctx context.Context, keys []string, opts ...Option) (map[string]Entry, error) {
	ctx, s := c.begin(ctx, batchCall, firstKey(keys))
	o, err := parseOptions("GetMany", readKinds, opts)
	if err != nil {
		return nil, s.end(err)
	}
	entries, err := c.getMany(ctx, keys, o)
	return entries, s.endKeepingName(err)
}

func firstKey(keys []string) string {
	if len(keys) == 0 {
		return ""
	}
	return keys[0]
}

func (c *Client) getMany(ctx context.Context, keys []string, o *options) (map[string]Entry, error) {
	entries, queue := make(map[string]Entry, len(keys)), make([]Op, len(keys))
	for i, key := range keys {
		queue[i] = OpGet(key)
	}
	for len(queue) > 0 {
		round, postponed := queue[:smaller(len(queue), keysPerRequest)], 0
		queue = queue[len(round):]
		for i, result := range c.batch(ctx, round, o) {
			switch {
			case isAny(result.Err, ErrTooLarge) && postponed < len(round)-1: // the reply was full
				queue = append(queue, round[i])
				postponed++
			case result.Err != nil:
				return nil, result.Err
			case !result.Missing:
				entries[result.Key] = result.Entry
			}
		}
	}
	return entries, nil
}

func (c *Client) batchRequest(ops []Op, o *options, isAtomic, exactlyOnce bool) (request, error) {
	for i := range ops {
		if err := ops[i].validate(); err != nil {
			return request{}, err
		}
	}
	r := request{method: http.MethodPost, path: "/v1/batch", onStream: c.streamCallOf(ops, o, isAtomic)}
	r.finishPlain = func(r *request) {
		r.body = c.batchJSON(ops, o, isAtomic)
		r.setHeader("Content-Type", "application/json")
	}
	var err error
	if r.lane, r.key = c.shards.laneOf(ops...); r.lane.isWrite {
		err = r.markWrite(o.idempotencyKey, exactlyOnce && canBeResent(ops, isAtomic))
	}
	if isAtomic && r.lane.shards[1] != 0 {
		r.preferred = c.primaryOf(c.shards.homeOf(ops))
	}
	o.applyTo(&r)
	return r, err
}

func (c *Client) batchJSON(ops []Op, o *options, isAtomic bool) string {
	body := struct {
		Atomic     bool     `json:"atomic"`
		Ack        string   `json:"ack,omitempty"`
		Read       string   `json:"read,omitempty"`
		Operations []opJSON `json:"operations"`
	}{isAtomic, c.ack(o), o.read, make([]opJSON, len(ops))}
	for i := range ops {
		body.Operations[i] = ops[i].toJSON()
	}
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(body) // each of these values has an encoding
	return text.String()
}

func readResults(r *reply, ops []Op) ([]Result, error) {
	if r.stream != nil {
		for i := range r.decoded.results {
			if err := r.decoded.results[i].Err; isAny(err, ErrForbidden) { // then nothing has run, even in a batch that is not atomic
				return nil, failedAt(err, ops, i)
			}
		}
		if len(ops) == 1 && isAny(r.decoded.refusal, ErrForbidden) {
			return nil, failedAt(r.decoded.refusal, ops, 0)
		}
		return r.decoded.results, r.decoded.refusal
	}
	body := struct {
		Results []resultJSON `json:"results"`
	}{make([]resultJSON, 0, len(ops))}
	if json.Unmarshal(r.content, &body) != nil || len(body.Results) != len(ops) {
		var refusal struct{ Error struct{ Operation *uint } }
		if json.Unmarshal(r.content, &refusal) == nil && refusal.Error.Operation != nil && *refusal.Error.Operation < uint(len(ops)) {
			return nil, failedAt(r.failure(), ops, int(*refusal.Error.Operation))
		}
		return nil, r.failure()
	}
	results := make([]Result, len(ops))
	for i := range ops {
		results[i] = ops[i].toResult(&body.Results[i])
	}
	return results, nil
}

// failedAt takes a new *Error, and names the operation that has failed the whole batch.
func failedAt(err error, ops []Op, index int) error {
	failure := err.(*Error)
	failure.Index, failure.operation, failure.Key = index, ops[index].operation(), ops[index].subject()
	return failure
}

func (c *Client) atomic(ctx context.Context, ops []Op, o *options, exactlyOnce bool) ([]Result, error) {
	if contains(ops, addJobOp) || contains(ops, finishJobOp) {
		return c.atomicWithJobs(ctx, ops, o, exactlyOnce)
	}
	r, err := c.batchRequest(ops, o, true, exactlyOnce)
	if err != nil || len(ops) == 0 {
		return nil, err
	}
	var results []Result
	err = c.send(ctx, r, func(answer *reply) (err error) {
		if results, err = readResults(answer, ops); err != nil {
			return err
		}
		return atomicFailure(results, ops)
	})
	if err != nil {
		return nil, err
	}
	return results, nil
}

// atomicFailure finds the operation that has aborted the others. A batch that fails as a whole repeats its error in every result.
func atomicFailure(results []Result, ops []Op) error {
	var cause *Error
	index, aborted := 0, false
	for i := range results {
		if failure, _ := results[i].Err.(*Error); failure != nil && failure.Code == ErrConflict {
			aborted = true
		} else if cause == nil {
			cause, index = failure, i
		}
	}
	switch {
	case cause == nil && aborted:
		return newError(ErrInternal, "the batch was aborted without a cause")
	case cause == nil:
		return nil
	case aborted || len(results) == 1:
		return failedAt(cause, ops, index)
	}
	return cause
}

func (c *Client) batch(ctx context.Context, ops []Op, o *options) []Result {
	if contains(ops, addJobOp) || contains(ops, finishJobOp) {
		return c.batchWithJobs(ctx, ops, o)
	}
	return c.sendBatch(ctx, ops, o, c.writesOnce(o))
}

// canBeResent is false if a repeated get would see the batch's later writes. The node keeps no result of a get.
func canBeResent(ops []Op, isAtomic bool) bool {
	if hasGets := contains(ops, getOp); !hasGets || isAtomic {
		return !hasGets
	}
	isRead := map[string]bool{}
	for i := range ops {
		if ops[i].typ == getOp {
			isRead[ops[i].key] = true
		} else if ops[i].typ.isWrite && isRead[ops[i].key] {
			return false
		}
	}
	return true
}

// sendBatch resends all operations if one needs it, because the idempotency key identifies each by its position.
func (c *Client) sendBatch(ctx context.Context, ops []Op, o *options, exactlyOnce bool) []Result {
	progress := newBatchProgress(ops)
	r, err := c.batchRequest(ops, o, false, exactlyOnce)
	if err != nil {
		return progress.finish(false, err)
	}
	inDoubt, err := c.exchange(ctx, r, func(answer *reply) error {
		results, err := readResults(answer, ops)
		if err == nil {
			err = progress.take(results, r.effect == unrepeatable)
			answer.isPartial = !progress.isSettled()
		}
		return err
	})
	return progress.finish(inDoubt, err)
}
