package distrikv

import (
	"context"
	"net/http"
	"strconv"
)

// Get reads a key, or returns ErrNotFound. It takes [FromReplica] and [InSession].
func (c *Client) Get(ctx context.Context, key string, opts ...Option) (Entry, error) {
	op := Op{typ: getOp, key: key}.with(opts, readKinds)
	return existing(c.call(ctx, op, op.options))
}

// Put stores a value, and returns its version. It takes [TTL], [KeepTTL] or [WithLease], and [ContentType].
// Like every write, it also takes one condition such as [IfVersion], [IdempotencyKey] and [InSession].
func (c *Client) Put(ctx context.Context, key string, value []byte, opts ...Option) (Version, error) {
	op := putOf(key, value, opts)
	result, err := c.call(ctx, op, op.options)
	return result.Version, err
}

func putOf(key string, value []byte, opts []Option) Op {
	op := Op{typ: putOp, key: key, value: string(value)}.with(opts, writeKinds)
	op.isBare = !op.options.has(kindIdempotency) // another call may get the stored result
	return op
}

// Delete removes a key, and reports whether it existed.
func (c *Client) Delete(ctx context.Context, key string, opts ...Option) (bool, error) {
	op := Op{typ: deleteOp, key: key}.with(opts, writeKinds)
	result, err := c.call(ctx, op, op.options)
	return err == nil && !result.Missing, err
}

// Increment adds to a counter, and returns the sum, which is stored as decimal text. A missing key counts as 0.
// It takes [Min], [Max], and a [TTL] for a new counter.
func (c *Client) Increment(ctx context.Context, key string, by int64, opts ...Option) (int64, error) {
	op := Op{typ: incrementOp, key: key, by: by}.with(opts, writeKinds)
	result, err := c.call(ctx, op, op.options)
	return result.Counter, err
}

// Touch changes a key's expiry, and returns its new version or ErrNotFound. It needs [TTL] or [WithLease].
func (c *Client) Touch(ctx context.Context, key string, opts ...Option) (Version, error) {
	op := Op{typ: touchOp, key: key}.with(opts, writeKinds)
	entry, err := existing(c.call(ctx, op, op.options))
	return entry.Version, err
}

// Do runs one operation, and returns its whole result. It takes the options of [Client.Batch].
func (c *Client) Do(ctx context.Context, op Op, opts ...Option) (Result, error) {
	o, err := parseOptions("Do", readKinds|writeKinds, opts)
	if err != nil {
		op.err = err
	}
	return c.call(ctx, op, o)
}

// call runs an operation for the application.
func (c *Client) call(ctx context.Context, op Op, o *options) (Result, error) {
	operation := op.operation()
	if op.typ == nil || op.typ == checkOp {
		operation = batchCall
	}
	ctx, s := c.begin(ctx, operation, op.subject())
	result, err := c.do(ctx, op, o)
	return result, s.endKeepingName(err)
}

func existing(result Result, err error) (Entry, error) {
	if err == nil && result.Missing {
		err = ErrNotFound
	}
	if err != nil {
		return Entry{}, err
	}
	return result.Entry, nil
}

func (c *Client) do(ctx context.Context, op Op, o *options) (Result, error) {
	if err := op.validate(); err != nil {
		return Result{}, err
	}
	if op.typ.method == "" || op.isPrefix || op.options.ifValue != nil { // only a batch can express these
		return c.doInBatch(ctx, op, o)
	}
	ops := []Op{op}
	r, err := c.loneRequest(ops, o)
	if err != nil {
		return Result{}, err
	}
	for ; ; r.skipsPathCheck = false {
		result, err := c.sendOp(ctx, &ops[0], r)
		if err != errPathChanges {
			return result, err
		}
		if result, err = c.doInBatch(ctx, op, o); !r.skipsPathCheck || !isAny(err, ErrForbidden, ErrUnauthenticated, ErrBadRequest) {
			return result, err
		}
	}
}

// loneRequest takes one operation.
func (c *Client) loneRequest(ops []Op, o *options) (r request, err error) {
	op := &ops[0]
	r.fragility = fragilityOf(op.key + op.typ.suffix)
	// Only the suffix makes "visits//incr" fragile. A batch takes no further request, unless a proxy refuses it.
	r.skipsPathCheck = r.fragility != 0 && r.fragility != fragilityOf(op.key)
	r.lane, r.key = c.shards.laneOf(ops...)
	if !r.skipsPathCheck && isStoredAsGiven(op.options.contentType) {
		r.onStream = c.streamCallOf(ops, o, false)
	}
	r.body, r.finishPlain = op.value, func(r *request) {
		if op.describe(r); op.typ.isWrite {
			r.query.addIfSet("ack", c.ack(o))
		} else {
			r.query.addIfSet("read", o.read)
		}
	}
	if o.applyTo(&r); op.typ.isWrite {
		err = r.markWrite(o.idempotencyKey, c.writesOnce(o))
	}
	return r, err
}

// streamCallOf leaves out waits and releases, which must not queue behind other calls.
func (c *Client) streamCallOf(ops []Op, o *options, isAtomic bool) streamCall {
	if c.config.DisableStream || o.pool != callPool {
		return streamCall{}
	}
	return newStreamCall(ops, o, isAtomic, c.ack(o) != "")
}

func (c *Client) doInBatch(ctx context.Context, op Op, o *options) (Result, error) {
	result := c.batch(ctx, []Op{op}, o)[0]
	return result, result.Err
}

func (c *Client) writesOnce(o *options) bool { return !c.config.AtMostOnce || o.isForLock }

func (c *Client) ack(o *options) string {
	if c.config.LocalAck && !o.isForLock {
		return "local"
	}
	return ""
}

func (c *Client) sendOp(ctx context.Context, op *Op, r request) (result Result, err error) {
	err = c.send(ctx, r, func(answer *reply) (err error) {
		result, err = op.readReply(answer)
		return err
	})
	return result, err
}

// toRequest returns the operation as a request of its own.
func (c *Client) toRequest(op *Op) request {
	r := request{body: op.value, fragility: fragilityOf(op.key + op.typ.suffix)}
	r.lane, r.key = c.shards.laneOf(*op)
	op.describe(&r)
	return r
}

// describe sets the method, the path, the query and the headers.
func (op *Op) describe(r *request) {
	o := op.options
	r.setKeyPath(op.typ, op.key)
	if op.typ == incrementOp {
		r.query.add("by", strconv.FormatInt(op.by, 10))
	}
	r.query.addIfSet("min", o.min)
	r.query.addIfSet("max", o.max)
	r.query.addIfSet("ttl", o.ttl)
	r.query.addIfSet("lease", o.lease)
	r.setHeader("If-Match", o.ifMatch)
	r.setHeader("If-None-Match", o.ifNoneMatch)
	r.setHeader("Content-Type", o.contentType)
}

// readReply takes the reply to the request of toRequest.
func (op *Op) readReply(r *reply) (Result, error) {
	if r.stream != nil {
		return r.decoded.loneResult(op)
	}
	if r.StatusCode == http.StatusNotFound && r.reportedError().Code == ErrNotFound {
		return Result{Entry: Entry{Key: op.key}, Missing: true}, nil
	}
	var version Version
	var err error
	if etag := r.header("Etag"); etag != "" || r.StatusCode != http.StatusNoContent { // a delete has none, and an error is costly
		version, err = ParseVersion(etag)
	}
	if r.StatusCode >= http.StatusMultipleChoices || err != nil && r.StatusCode != http.StatusNoContent {
		return Result{}, r.failure()
	}
	j := resultJSON{Status: r.StatusCode, entryJSON: entryJSON{Version: version, ValueBytes: r.content}}
	if op.typ == getOp {
		j.ContentType, j.Lease = r.header("Content-Type"), r.header("X-Lease")
		if text := r.header("X-Ttl-Ms"); text != "" {
			ms, err := strconv.ParseInt(text, 10, 64)
			if err != nil {
				return Result{}, r.failure()
			}
			j.TTLMs = &ms
		}
	}
	result := op.toResult(&j)
	return result, result.Err
}
