package distrikv

import (
	"context"
	"strconv"
	"strings"
	"time"
)

const maxJobsPerTake = 256 // and receipts

// A takeOrder is what a worker asks of POST /v1/take, which finishes jobs and takes others in one commit.
type takeOrder struct {
	receipts []string // of the jobs to finish
	count    int      // the most jobs to take
}

// waitForJobs makes one call, which waits for jobs and takes up to count. The end of the context withdraws it, so it may
// still return jobs.
func (w *worker) waitForJobs(ctx context.Context, round round, count int) (takeAnswer, error) {
	if ctx.Err() != nil {
		return takeAnswer{}, ctx.Err()
	}
	order := takeOrder{count: count}
	r := w.requestFor(order)
	r.withdrawal = ctx.Done()
	var wait time.Duration // none after a failure, so that the end of an outage shows at once
	if round.isFirst {
		wait = keySlice
	}
	endWait := w.queue.client.letWait(&r, wait)
	defer endWait()
	if r.wait > 0 {
		round.overdue.Reset(r.wait + outageTime)
	}
	return w.sendOrder(ctx, takeCall, r, order)
}

// finishAndTake makes one call, which finishes the order's jobs and takes those that are ready now.
func (w *worker) finishAndTake(round round, order takeOrder) (takeAnswer, error) {
	if w.lasting.Err() != nil {
		return takeAnswer{}, w.lasting.Err()
	}
	answer, err := w.sendOrder(w.lasting, finishCall, w.requestFor(order), order)
	answer.isResent = answer.isResent || !round.isFirst
	return answer, err
}

func (w *worker) requestFor(order takeOrder) request {
	r := w.queue.takeRequest(w.jobOptions)
	r.query.add("count", strconv.Itoa(order.count))
	r.query.add("raw", "true") // encoding/json takes longer for a large job than all the rest
	r.body, r.pool, r.preferred = strings.Join(order.receipts, "\n"), urgentPool, w.preferredNode(r.lane.shards[0])
	if takesJobs := order.count > 0; takesJobs {
		// All slots may wait for this request, so it leaves a silent node. But with a limit, the probe may wait for this
		// request's connection. A slow node would look silent, and the jobs of its answer would lose a try.
		r.leavesSilent = !w.queue.client.limitsConnections()
	} else {
		r.effect = idempotent
	}
	return r
}

// preferredNode keeps a worker at one node, because takes at different nodes lose claims to each other. It returns nil
// if any node will do.
func (w *worker) preferredNode(shard shardID) *node {
	c := w.queue.client
	if c.limitsConnections() { // each finish could wait behind the waiting take, for that node's only connection
		return nil
	}
	if primary := c.primaryOf(shard); primary != nil { // it saves a hop
		return primary
	}
	return w.lastNode.Load()
}

// sendOrder runs under w.lasting, because a cancelled request would lose the jobs of an answer that is on its way.
// Once ctx has ended, a failure is kept from the hook.
func (w *worker) sendOrder(ctx context.Context, operation string, r request, order takeOrder) (answer takeAnswer, err error) {
	c := w.queue.client
	var answering *node // nil after a failure
	replies := 0
	lasting, s := c.begin(w.lasting, operation, w.queue.name)
	inDoubt, err := c.exchange(lasting, r, c.checkingRoute(func(reply *reply) (err error) {
		replies++
		if answer, err = w.queue.readTakeAnswer(reply, order); err == nil {
			answering = reply.node
		}
		return err
	}))
	w.lastNode.Store(answering)
	answer.isResent = inDoubt || replies > 1
	return answer, s.endBackground(ctx, finalError(err, inDoubt))
}
