package distrikv

import (
	"bytes"
	"encoding/json"
	"net/http"
)

// A takeAnswer is a node's answer to a worker's take or finish.
type takeAnswer struct {
	finished []int // a status for each receipt
	jobs     []*Job
	isResent bool // an earlier request with these receipts may have arrived
}

// isLost is false for a receipt that was resent, because the first request may have finished its job.
func (a *takeAnswer) isLost(receipt int) bool {
	return a.finished[receipt] != http.StatusNoContent && !a.isResent
}

// takeAnswerJSON is the first line of an answer. The jobs' values follow it, in order and without separators.
type takeAnswerJSON struct {
	Finished []int `json:"finished"`
	Jobs     []struct {
		entryJSON
		ID      string `json:"id"`
		Receipt string `json:"receipt"`
		Try     int    `json:"try"`
		Size    uint   `json:"size"` // of its value
	} `json:"jobs"`
}

// fits reports whether it can be the answer to the order. The worker has no slot for a further job.
func (a *takeAnswerJSON) fits(order takeOrder) bool {
	return a.Jobs != nil && len(a.Jobs) <= order.count && len(a.Finished) == len(order.receipts)
}

func (q *Queue) readTakeAnswer(r *reply, order takeOrder) (takeAnswer, error) {
	if r.StatusCode != http.StatusOK {
		return takeAnswer{}, r.failure()
	}
	var body takeAnswerJSON
	line, values, _ := bytes.Cut(r.content, []byte("\n"))
	if json.Unmarshal(line, &body) != nil || !body.fits(order) {
		return takeAnswer{}, r.failure()
	}
	jobs := make([]*Job, len(body.Jobs))
	for i := range body.Jobs {
		item := &body.Jobs[i]
		if item.Size > uint(len(values)) {
			return takeAnswer{}, r.failure()
		}
		item.ValueBytes = append([]byte{}, values[:item.Size]...) // a copy, so that one job does not keep all in memory
		values = values[item.Size:]
		entry := item.toEntry()
		jobs[i] = &Job{ID: item.ID, Value: entry.Value, ContentType: entry.ContentType, Try: item.Try, Receipt: item.Receipt,
			client: q.client, queue: q.name}
	}
	return takeAnswer{finished: body.Finished, jobs: jobs}, nil
}
