package distrikv

import (
	"context"
	"errors"
	"strings"
)

// The client translates these into operations on the queue's keys. It chooses a job's name, so that a resend has the same.
var (
	addJobOp    = &opType{name: "Add", takes: kindDelay | kindContentType, isWrite: true} // its key is the queue's prefix
	finishJobOp = &opType{name: "Finish", isWrite: true}
)

func contains(ops []Op, typ *opType) bool {
	for i := range ops {
		if ops[i].typ == typ {
			return true
		}
	}
	return false
}

// nameJobs returns a copy of the operations in which each add is a put.
func (c *Client) nameJobs(ctx context.Context, ops []Op, o *options) ([]Op, error) {
	named := append([]Op(nil), ops...)
	var adds []*Op
	var paths []string
	for i := range named {
		if err := named[i].validate(); err != nil {
			return nil, err
		}
		if named[i].typ == addJobOp {
			path, err := newJobPath(named[i].options.duration)
			if err != nil {
				return nil, err
			}
			adds, paths = append(adds, &named[i]), append(paths, path)
		}
	}
	if o.idempotencyKey != "" && len(adds) > 0 {
		if err := c.agreeOnPaths(ctx, adds, paths, o.idempotencyKey); err != nil {
			return nil, adds[0].name(finalError(err, false)) // no job was added
		}
	}
	for i, add := range adds {
		add.typ, add.key = putOp, add.key+paths[i]
	}
	return named, nil
}

// agreeOnPaths stores the paths, or replaces them with those of an earlier call with this idempotency key.
func (c *Client) agreeOnPaths(ctx context.Context, adds []*Op, paths []string, idempotencyKey string) error {
	puts := make([]Op, len(adds))
	for i, add := range adds {
		puts[i] = OpPut(jobNameKey(add, idempotencyKey, i), []byte(paths[i]), IfMissing(), TTL(jobNameTTL))
	}
	var existing []string
	var positions []int
	for i, result := range c.batch(ctx, puts, &options{isForLock: true}) {
		if isAny(result.Err, ErrConditionFailed) {
			existing, positions = append(existing, result.Key), append(positions, i)
		} else if result.Err != nil {
			return result.Err
		}
	}
	stored, err := c.getMany(ctx, existing, &noOptions)
	if err != nil {
		return err
	}
	for _, i := range positions {
		if paths[i] = string(stored[puts[i].key].Value); !jobPathPattern.MatchString(paths[i]) {
			return newError(ErrUnavailable, "%q has just expired, or does not hold a job's name", puts[i].key)
		}
	}
	return nil
}

// JobID returns the ID of the job that [Queue.OpAdd] has added. It is empty after a failure, or if Key is not a job's.
func (r Result) JobID() string {
	if _, path, _ := strings.Cut(r.Key, "}.queue/"); r.Err != nil || !jobPathPattern.MatchString(path) {
		return ""
	}
	return jobIDOf(r.Key)
}

func (c *Client) batchWithJobs(ctx context.Context, ops []Op, o *options) []Result {
	if contains(ops, finishJobOp) {
		return newBatchProgress(ops).finish(false, newError(ErrBadRequest, "OpFinish needs Atomic or Transact"))
	}
	named, err := c.nameJobs(ctx, ops, o)
	if err != nil {
		return newBatchProgress(ops).finish(false, err)
	}
	return c.batch(ctx, named, o)
}

func (c *Client) atomicWithJobs(ctx context.Context, ops []Op, o *options, exactlyOnce bool) (results []Result, err error) {
	named, err := c.nameJobs(ctx, ops, o)
	if err != nil {
		return nil, err
	}
	sent, origins, err := expandFinishes(named)
	if err != nil {
		return nil, err
	}
	for i := range ops {
		if job := ops[i].job; job != nil {
			job.beginSettling()
			defer func() { job.endSettling(err) }()
		}
	}
	var failure *Error
	answers, err := c.atomic(ctx, sent, o, exactlyOnce)
	if errors.As(err, &failure) && failure.Index >= 0 {
		origin := origins[failure.Index]
		if ops[origin].typ == finishJobOp && failure.Code == ErrConditionFailed {
			failure = ops[origin].job.lossError()
		}
		err = failedAt(failure, ops, origin)
	}
	if err != nil {
		return nil, err
	}
	results = make([]Result, len(ops))
	for i, origin := range origins {
		if ops[origin].typ != finishJobOp {
			results[origin] = answers[i]
		}
	}
	return results, nil
}

// expandFinishes takes a batch that writes, and also returns the position in ops of each operation.
// The deletes go before the other writes, which may need the quota that they free.
func expandFinishes(ops []Op) (sent []Op, origins []int, err error) {
	add := func(origin int, parts ...Op) {
		for _, op := range parts {
			sent, origins = append(sent, op), append(origins, origin)
		}
	}
	firstWrite := 0
	for ; !ops[firstWrite].typ.isWrite; firstWrite++ {
		add(firstWrite, ops[firstWrite])
	}
	for i := firstWrite; i < len(ops); i++ {
		if ops[i].typ == finishJobOp {
			_, _, deletes, err := parseReceipt(ops[i].job.Receipt)
			if err != nil {
				return nil, nil, err
			}
			add(i, deletes...)
		}
	}
	for i := firstWrite; i < len(ops); i++ {
		if ops[i].typ != finishJobOp {
			add(i, ops[i])
		}
	}
	return sent, origins, nil
}
