package distrikv

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	maxJobsPerTake     = 256 // and receipts
	maxWorkerNameBytes = 200
)

var ownName struct {
	once sync.Once
	text string
}

// workerName is how holds name this process.
func workerName() string {
	ownName.once.Do(func() {
		host, _ := os.Hostname()
		name := strings.Map(func(r rune) rune {
			if r < ' ' || r > '~' {
				return '?'
			}
			return r
		}, fmt.Sprintf("%s:%d", host, os.Getpid()))
		ownName.text = name[:smaller(len(name), maxWorkerNameBytes)]
	})
	return ownName.text
}

// A takeAnswer is the result of finishAndTake.
type takeAnswer struct {
	finished []int // a status for each receipt
	jobs     []*Job
	isResent bool
}

// isLost is false for a receipt that was resent, because the first request may have finished its job.
func (a *takeAnswer) isLost(receipt int) bool {
	return a.finished[receipt] != http.StatusNoContent && !a.isResent
}

// finishAndTake makes one call, which takes up to count jobs. It waits for them only without receipts.
// The end of the context withdraws it, so it may still return jobs.
func (w *worker) finishAndTake(ctx context.Context, round round, receipts []string, count int) (answer takeAnswer, err error) {
	if ctx.Err() != nil {
		return answer, ctx.Err()
	}
	c, r, operation := w.queue.client, w.queue.takeRequest(w.jobOptions), finishCall
	r.query.add("count", strconv.Itoa(count))
	r.query.add("raw", "true") // encoding/json takes longer for a large job than all the rest
	r.body, r.pool = strings.Join(receipts, "\n"), urgentPool
	if count == 0 {
		r.effect = idempotent
	} else {
		// All slots may wait for this request. But with a limit, the probe may get no connection.
		r.leavesSilent = !c.limitsConnections()
	}
	if len(receipts) == 0 {
		operation, r.withdrawal = takeCall, ctx.Done()
		var wait time.Duration // none after a failure, so that the end of an outage shows at once
		if round.isFirst {
			wait = keySlice
		}
		defer c.letWait(&r, wait)()
		if r.wait > 0 {
			round.overdue.Reset(r.wait + outageTime)
		}
	}
	// Takes at different nodes lose claims to each other, and the primary saves a hop. But with a limit,
	// the waiting take may have that node's only connection.
	if !c.limitsConnections() {
		if r.preferred = c.primaryOf(r.lane.shards[0]); r.preferred == nil {
			r.preferred = w.lastNode.Load()
		}
	}
	var answering *node
	replies := 0
	lasting, s := c.begin(w.lasting, operation, w.queue.name)
	inDoubt, err := c.exchange(lasting, r, c.checkingRoute(func(reply *reply) (err error) {
		replies++
		if answer, err = w.queue.readTakeAnswer(reply, len(receipts), count); err == nil {
			answering = reply.node
		}
		return err
	}))
	w.lastNode.Store(answering)
	answer.isResent = !round.isFirst || inDoubt || replies > 1
	return answer, s.endBackground(ctx, finalError(err, inDoubt))
}

// limitsConnections cannot see into a wrapper of a transport.
func (c *Client) limitsConnections() bool {
	t, ok := c.config.Transport.(*http.Transport)
	return ok && t.MaxConnsPerHost > 0
}

func (q *Queue) readTakeAnswer(r *reply, receipts, count int) (answer takeAnswer, err error) {
	if r.StatusCode != http.StatusOK {
		return answer, r.failure()
	}
	var body struct {
		Finished []int `json:"finished"`
		Jobs     []struct {
			entryJSON
			ID      string `json:"id"`
			Receipt string `json:"receipt"`
			Try     int    `json:"try"`
			Size    uint   `json:"size"`
		} `json:"jobs"`
	}
	line, values, _ := bytes.Cut(r.content, []byte("\n"))
	if json.Unmarshal(line, &body) != nil || body.Jobs == nil || len(body.Jobs) > count || len(body.Finished) != receipts {
		return answer, r.failure()
	}
	answer.finished, answer.jobs = body.Finished, make([]*Job, len(body.Jobs))
	for i := range body.Jobs {
		item := &body.Jobs[i]
		if item.Size > uint(len(values)) {
			return takeAnswer{}, r.failure()
		}
		item.ValueBytes, values = append([]byte{}, values[:item.Size]...), values[item.Size:]
		entry := item.toEntry()
		answer.jobs[i] = &Job{ID: item.ID, Value: entry.Value, ContentType: entry.ContentType, Try: item.Try, Receipt: item.Receipt,
			client: q.client, queue: q.name}
	}
	return answer, nil
}
