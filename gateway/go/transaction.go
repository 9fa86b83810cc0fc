package distrikv

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// A Tx is one run of a transaction's function. Its reads see its writes, which are buffered until the commit.
// It is safe for concurrent use, and valid only until the function returns.
//
// Each read also checks all earlier reads in the same atomic batch, so the function never sees half of another
// transaction. A failed read fails the transaction, even if the function ignores the error. So does a read that
// is still running when the function returns: the function must wait for its goroutines.
type Tx struct {
	client  *Client
	options *options

	reads  atomic.Int32          // that run, or wait for another
	unsent atomic.Pointer[error] // of a read that has outlived its context while it waited, or the function

	busy      chan struct{} // a mutex: it guards the rest, and makes concurrent reads check each other
	checks    []Op
	buffered  []Op
	values    map[string][]byte // as read; nil for a missing key
	listings  map[string][]Entry
	writes    map[string][]Op // from the key's last put or delete on
	failure   error
	isOver    bool
	hasFailed bool // before its commit
}

// A Pair is a record as a transaction sees it. It has no version, because buffered writes have none yet.
type Pair struct {
	Key   string
	Value []byte
}

// Transact runs fn, and commits its writes if nothing that it has read has changed. Otherwise it runs fn again, so keep
// other side effects out of it. It returns ErrConflict after the client's timeout, or after [RetryFor].
// If fn returns an error, nothing is written and Transact returns that error. It also takes [InSession].
func (c *Client) Transact(ctx context.Context, fn func(*Tx) error, opts ...Option) error {
	o, err := parseOptions("Transact", kindSession|kindRetry, opts)
	if err != nil {
		return named(err, atomicCall, "")
	}
	var pauses backoff
	for started := time.Now(); ctx.Err() == nil; sleep(ctx, pauses.next()) {
		tx := &Tx{client: c, options: o, busy: make(chan struct{}, 1),
			values: map[string][]byte{}, listings: map[string][]Entry{}, writes: map[string][]Op{}}
		err = tx.finish(ctx, fn(tx))
		if !errors.Is(tx.failure, ErrConflict) || time.Since(started) >= o.durationOr(c.config.Timeout) {
			return err
		}
	}
	return interrupted(ctx.Err(), err)
}

// Get returns a key's value, or ErrNotFound, which does not fail the transaction.
func (tx *Tx) Get(ctx context.Context, key string) ([]byte, error) {
	values, err := tx.GetMany(ctx, []string{key})
	if err == nil && len(values) == 0 {
		err = ErrNotFound
	}
	return values[key], err
}

// GetMany reads keys in one request. The map lacks the missing ones.
func (tx *Tx) GetMany(ctx context.Context, keys []string) (_ map[string][]byte, err error) {
	ctx, s := tx.beginRead(ctx, firstKey(keys))
	defer func() { err = tx.endRead(s, err) }()
	if err := tx.lockForRead(ctx); err != nil {
		return nil, err
	}
	defer tx.unlock()
	var gets []Op
	for _, key := range keys {
		_, isKnown := tx.values[key]
		if writes := tx.writes[key]; !isKnown && (len(writes) == 0 || !writes[0].replacesValue()) {
			tx.values[key] = nil
			gets = append(gets, Op{typ: getOp, key: key, isBare: true}.with(nil, 0))
		}
	}
	results, err := tx.read(ctx, gets)
	if err != nil {
		return nil, err
	}
	for _, result := range results {
		tx.values[result.Key] = result.Value
		tx.checks = append(tx.checks, OpCheck(result.Key, IfVersion(result.Version)))
	}
	values := make(map[string][]byte, len(keys))
	for _, key := range keys {
		if value := tx.afterWrites(key, tx.values[key]); value != nil {
			values[key] = value
		}
	}
	return values, nil
}

// Scan returns all records with a prefix, in key order. At most 1,000 may be stored.
func (tx *Tx) Scan(ctx context.Context, prefix string) (_ []Pair, err error) {
	ctx, s := tx.beginRead(ctx, prefix)
	defer func() { err = tx.endRead(s, err) }()
	if err := tx.lockForRead(ctx); err != nil {
		return nil, err
	}
	defer tx.unlock()
	var gets []Op
	if _, isKnown := tx.listings[prefix]; !isKnown {
		gets = append(gets, OpGetPrefix(prefix))
	}
	results, err := tx.read(ctx, gets)
	if err != nil {
		return nil, err
	}
	for _, result := range results {
		tx.listings[prefix] = result.Entries
		tx.checks = append(tx.checks, OpCheckPrefix(prefix, result.Version))
	}
	stored := map[string][]byte{}
	for key := range tx.writes {
		if strings.HasPrefix(key, prefix) {
			stored[key] = nil
		}
	}
	for _, entry := range tx.listings[prefix] {
		stored[entry.Key] = entry.Value
	}
	var pairs []Pair
	for _, key := range sortedKeys(stored) {
		if value := tx.afterWrites(key, stored[key]); value != nil {
			pairs = append(pairs, Pair{key, value})
		}
	}
	return pairs, nil
}

// Put is short for Add(OpPut(...)).
func (tx *Tx) Put(key string, value []byte, opts ...Option) { tx.Add(OpPut(key, value, opts...)) }

// Delete is short for Add(OpDelete(...)).
func (tx *Tx) Delete(key string, opts ...Option) { tx.Add(OpDelete(key, opts...)) }

// Add buffers a write or a check. If it is invalid, or fails at the commit, Transact returns its error.
// Add panics after the transaction's function has returned, because the commit lacks the write. If there was no commit, it does nothing.
func (tx *Tx) Add(op Op) {
	tx.busy <- struct{}{}
	defer tx.unlock()
	if tx.hasFailed {
		return
	}
	if tx.isOver {
		panic(transactionEnded())
	}
	if tx.failure == nil {
		tx.failure = op.validate()
	}
	if tx.failure == nil && op.typ == getOp {
		tx.failure = newError(ErrBadRequest, "Add takes writes and checks; read with Get or Scan")
	}
	if tx.failure != nil {
		return
	}
	tx.buffered = append(tx.buffered, op)
	if op.replacesValue() {
		tx.writes[op.key] = []Op{op}
	} else if op.typ.isWrite {
		tx.writes[op.key] = append(tx.writes[op.key], op)
	}
}

func (tx *Tx) beginRead(ctx context.Context, key string) (context.Context, span) {
	tx.reads.Add(1)
	return tx.client.begin(ctx, atomicCall, key)
}

// endRead counts the read as running until its hook has returned. One that the transaction has answered itself is no call.
func (tx *Tx) endRead(s span, err error) error {
	defer tx.reads.Add(-1)
	if err == nil && !s.hasSent() {
		return nil
	}
	return s.endKeepingName(err)
}

// lockForRead looks at the context only if it must wait.
func (tx *Tx) lockForRead(ctx context.Context) error {
	select {
	case tx.busy <- struct{}{}:
		return nil
	default:
	}
	select {
	case tx.busy <- struct{}{}:
		return nil
	case <-ctx.Done():
		err := ctx.Err()
		tx.unsent.Store(&err)
		return err
	}
}

func (tx *Tx) unlock() { <-tx.busy }

func transactionEnded() error {
	return newError(ErrBadRequest, "the transaction has ended; use it only inside its function")
}

func (op *Op) replacesValue() bool { return op.typ == putOp || op.typ == deleteOp }

// afterWrites applies the key's buffered writes to a copy of its stored value. Nil stands for a missing key.
func (tx *Tx) afterWrites(key string, value []byte) []byte {
	for _, op := range tx.writes[key] {
		switch op.typ {
		case putOp:
			value = []byte(op.value)
		case deleteOp:
			value = nil
		case incrementOp:
			if count, err := strconv.ParseInt(string(value), 10, 64); err == nil || value == nil { // otherwise the commit fails
				value = strconv.AppendInt(nil, count+op.by, 10)
			}
		}
	}
	return append(value[:0:0], value...)
}

func (tx *Tx) read(ctx context.Context, gets []Op) (results []Result, err error) {
	if tx.isOver {
		return nil, transactionEnded()
	}
	if tx.failure == nil && len(gets) > 0 {
		results, err = tx.execute(ctx, gets)
		tx.failure = namedIfUnknown(err, gets[0].operation(), gets[0].key)
	}
	if unsent := tx.unsent.Load(); unsent != nil && tx.failure == nil {
		tx.failure = *unsent
	}
	return results, tx.failure
}

// finish takes the function's error, and commits if there is none.
func (tx *Tx) finish(ctx context.Context, err error) error {
	if err = tx.close(err); err != nil || len(tx.buffered) == 0 {
		return err
	}
	ctx, s := tx.client.begin(ctx, atomicCall, firstSubject(tx.buffered))
	tx.failure = s.endKeepingName(tx.commit(ctx))
	return tx.failure
}

// close returns why there must be no commit. Afterwards, no other goroutine uses the buffered writes or the checks.
func (tx *Tx) close(err error) error {
	if tx.reads.Load() > 0 { // its goroutine may be about to write
		pending := named(newError(ErrBadRequest,
			"the transaction's function has returned while a read was pending; nothing was written. Wait for its goroutines"), atomicCall, "")
		tx.unsent.CompareAndSwap(nil, &pending)
	}
	tx.busy <- struct{}{}
	defer tx.unlock()
	if unsent := tx.unsent.Load(); unsent != nil && tx.failure == nil {
		tx.failure = *unsent
	}
	if err == nil || errors.Is(tx.failure, ErrConflict) {
		err = tx.failure
	}
	tx.isOver, tx.hasFailed = true, err != nil
	return err
}

func (tx *Tx) commit(ctx context.Context) error {
	_, err := tx.execute(ctx, tx.buffered)
	if isAny(err, ErrConditionFailed, ErrNotACounter) && !isAny(err, ErrJobLost) {
		// A batch reports only one failure. This one may follow from a read that has changed as well.
		if _, changed := tx.execute(ctx, nil); changed != nil {
			return changed
		}
	}
	if errors.Is(err, ErrUnknownOutcome) { // a node's message advises the idempotency key, which the caller does not have
		return wrapError(ErrUnknownOutcome, "the commit may have been applied; read its keys before retrying", errors.Unwrap(err))
	}
	return err
}

// execute runs the operations if no earlier read has changed.
func (tx *Tx) execute(ctx context.Context, ops []Op) ([]Result, error) {
	if op, isLone := tx.asLoneOp(ops); isLone {
		results := tx.client.sendBatch(ctx, []Op{op}, tx.options, true)
		if err := results[0].Err; isAny(err, ErrConditionFailed) {
			return nil, conflictOver(op.key)
		} else if err == nil || isTransient(err) || isInterruption(err) {
			return results, err
		}
		// Nothing was written. The atomic batch tells which operation has failed, or that a read has changed as well.
	}
	checks := len(tx.checks)
	results, err := tx.client.atomic(ctx, append(tx.checks[:checks:checks], ops...), tx.options, true)
	if err == nil {
		return results[checks:], nil
	}
	var failure *Error
	if errors.As(err, &failure) && failure.Index >= 0 {
		if failure.Index < checks && failure.Code == ErrConditionFailed {
			return nil, conflictOver(tx.checks[failure.Index].key)
		}
		failure.Index = larger(failure.Index-checks, -1)
	}
	return nil, err
}

// asLoneOp finds a step that needs no atomic batch, so that the node can group it with other calls:
// the first read of one key, or one put of the only key that was read.
func (tx *Tx) asLoneOp(ops []Op) (op Op, isLone bool) {
	if len(ops) != 1 || ops[0].isPrefix || len(tx.checks) > 1 {
		return op, false
	}
	if op = ops[0]; len(tx.checks) == 0 {
		return op, op.typ == getOp
	}
	check := &tx.checks[0]
	if op.typ != putOp || op.options.hasCondition() || check.isPrefix || check.key != op.key {
		return op, false
	}
	conditional := *op.options
	conditional.ifMatch, conditional.ifNoneMatch = check.options.ifMatch, check.options.ifNoneMatch
	op.options, op.isBare = &conditional, true
	return op, true
}

func conflictOver(key string) error {
	return named(newError(ErrConflict, "the key changed during the transaction; nothing was written"), atomicCall, key)
}
