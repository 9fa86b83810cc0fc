package distrikv

import (
	"context"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"time"
)

const maxSharedCalls = 100

// A batcher sends concurrent calls of one lane as one batch, so none waits for another shard. It has no timer, and no call
// waits for an earlier request. A batch is an ordinary call of the client, and none of its calls returns before its last attempt.
type batcher struct {
	running atomic.Int32 // calls that may share a batch
	// JSON costs more than a request for a large value, so after one, gets go alone until a batch's worth has been small.
	smallGetsDue atomic.Int64
	lastEnded    atomic.Pointer[sync.WaitGroup] // of the callers that the latest batch has woken, until they run

	mu   sync.Mutex // guards open, and its batches
	open map[lane]*sharedBatch

	stalled stalledKeys
}

// A sharedBatch is sent by its first caller. The others may read it once done is closed.
type sharedBatch struct {
	ops      []Op
	bytes    int
	done     chan struct{}
	waking   *sync.WaitGroup
	results  []Result
	timeLeft time.Duration // for a call that must be sent alone after all
}

// doOrShare runs the call of one key.
func (c *Client) doOrShare(ctx context.Context, op Op) (Result, error) {
	if !c.mayShare(ctx, &op) {
		return c.do(ctx, op, op.options)
	}
	isLone := c.batcher.running.Add(1) == 1
	defer c.batcher.running.Add(-1)
	result, o := Result{}, op.options
	l, isStalled := lane{}, false
	if !isLone && (op.typ.isWrite || c.batcher.smallGetsDue.Load() <= 0) && c.knowsShards() {
		l, _ = c.shards.laneOf(op)
		if isStalled = c.batcher.stalled.has(l, op.key); !isStalled {
			result, o = c.share(l, op)
		}
	}
	err := result.Err
	if o != nil {
		result, err = c.do(ctx, op, o)
	}
	if isStalled && !isTransient(err) {
		c.batcher.stalled.remove(l, op.key)
	}
	if len(result.Value) > smallReplyBytes {
		c.batcher.smallGetsDue.Store(maxSharedCalls)
	} else if op.typ == getOp {
		c.batcher.smallGetsDue.Add(-1)
	}
	return result, err
}

// mayShare is false for a call that needs a request of its own: to be cancelled, traced or counted, or for its headers.
// A lease may be in another shard, and a batch stores some content types that a put drops.
// A node answers a single replica read from its own copy, but may send a batch to a distant or frozen one.
func (c *Client) mayShare(ctx context.Context, op *Op) bool {
	o := op.options
	return ctx.Done() == nil && httptrace.ContextClientTrace(ctx) == nil &&
		c.config.Transport == nil && c.calls == nil && !(op.typ.isWrite && c.config.AtMostOnce) &&
		op.err == nil && op.key != "" && op.bytes() <= smallReplyBytes &&
		!o.has(kindReplica|kindSession|kindIdempotency|kindContentType) && o.lease == ""
}

func (op *Op) bytes() int {
	if op.options.ifValue != nil {
		return len(op.key) + len(op.value) + len(*op.options.ifValue)
	}
	return len(op.key) + len(op.value)
}

// share returns the operation's result, or else the options for sending it alone.
func (c *Client) share(l lane, op Op) (Result, *options) {
	batch, index := c.batcher.join(l, op)
	if index > 0 {
		<-batch.done
		batch.waking.Done()
	} else if c.batcher.gather(l, batch) == 1 {
		return Result{}, op.options
	} else {
		batch.results, batch.timeLeft = c.sendBatch(context.Background(), batch.ops, &options{isShared: true})
		c.batcher.wake(batch)
	}
	result := batch.results[index]
	if isTransient(result.Err) {
		c.batcher.stalled.add(l, op.key)
	}
	if batch.leavesOpen(&op, result.Err) {
		alone := *op.options
		alone.timeout = batch.timeLeft
		return Result{}, &alone
	}
	if shared, ok := result.Err.(*Error); ok {
		own := *shared
		result.Err = &own
	}
	return result, nil
}

// leavesOpen reports whether the operation may fare better alone. Another operation, or a proxy, may have caused a refusal.
// It also shows that nothing was written: if an earlier attempt can have run, the error is ErrUnknownOutcome.
func (b *sharedBatch) leavesOpen(op *Op, err error) bool {
	if op.typ.isWrite {
		return isAny(err, ErrBadRequest, ErrTooLarge, ErrUnauthenticated, ErrForbidden, ErrDiskFull)
	}
	return err != nil && b.timeLeft > 0
}

// join adds the operation to the lane's open batch, or opens one. A batch stays too small for the queue of transfers.
func (b *batcher) join(l lane, op Op) (batch *sharedBatch, index int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	batch = b.open[l]
	if batch == nil || len(batch.ops) == maxSharedCalls || transferWeight(batch.bytes+op.bytes()) > 0 {
		batch = &sharedBatch{done: make(chan struct{})}
		b.open[l] = batch
	}
	batch.ops, batch.bytes = append(batch.ops, op), batch.bytes+op.bytes()
	return batch, len(batch.ops) - 1
}

func (b *batcher) wake(batch *sharedBatch) {
	batch.waking = &sync.WaitGroup{}
	batch.waking.Add(len(batch.ops) - 1)
	b.lastEnded.Store(batch.waking)
	close(batch.done)
}

// gather lets the goroutines that can run go first, for as long as they join the batch. It then closes it, and returns its size.
func (b *batcher) gather(l lane, batch *sharedBatch) int {
	if waking := b.lastEnded.Load(); waking != nil {
		waking.Wait() // a yield alone returns at once if another processor is idle
	}
	for size, before := 1, 0; ; {
		yieldToWoken()
		b.mu.Lock()
		size, before = len(batch.ops), size
		if size == before && b.open[l] == batch {
			delete(b.open, l)
		}
		isClosed := b.open[l] != batch
		b.mu.Unlock()
		if isClosed {
			return size
		}
	}
}
