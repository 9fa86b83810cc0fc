package distrikv

import (
	"context"
	"errors"
)

// A batchProgress collects the results of a batch that is not atomic, over its attempts.
type batchProgress struct {
	ops     []Op
	results []Result
	settled []bool // no retry can change the result
	inDoubt []bool
}

func newBatchProgress(ops []Op) batchProgress {
	return batchProgress{ops, make([]Result, len(ops)), make([]bool, len(ops)), make([]bool, len(ops))}
}

// take records the results of one attempt. It returns a transient error if the batch should be resent.
// With endsEarly, that is only if all its operations were refused.
func (p batchProgress) take(results []Result, endsEarly bool) error {
	var reason error
	allRefused := true
	for i := range results {
		err := results[i].Err
		allRefused = allRefused && isAny(err, ErrUnavailable, ErrOverloaded)
		if p.settled[i] {
			continue
		}
		p.results[i], p.settled[i], p.inDoubt[i] = results[i], err == nil || isOutcome(err), p.inDoubt[i] || leavesDoubt(err)
		if isTransient(err) {
			reason = err
		}
	}
	if endsEarly && !allRefused {
		return nil
	}
	return finalError(reason, false) // each operation keeps its own doubt
}

func (p batchProgress) isSettled() bool {
	for _, settled := range p.settled {
		if !settled {
			return false
		}
	}
	return true
}

// finish takes the outcome of the call.
func (p batchProgress) finish(callInDoubt bool, callErr error) []Result {
	for i := range p.ops {
		op, err := &p.ops[i], p.results[i].Err
		if !p.settled[i] {
			if err == nil || isTransient(err) && isInterruption(callErr) {
				err = callErr
			}
			mayHaveWritten := (callInDoubt || p.inDoubt[i]) && op.typ.isWrite
			p.results[i], err = Result{Entry: Entry{Key: op.key}}, finalError(err, mayHaveWritten)
		}
		p.results[i].Err = namedIfUnknown(err, op.operation(), op.subject())
	}
	return p.results
}

func isInterruption(err error) bool {
	return errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, ErrClosed)
}
