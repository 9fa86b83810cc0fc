package distrikv_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"reflect"
	"strings"
	"testing"
	"time"

	"distrikv"
)

var longHold = distrikv.Hold(time.Hour)

// plain makes a request without the library.
func plain(t *testing.T, method, target, body string, status int, headers ...string) (http.Header, string) {
	t.Helper()
	request := must(http.NewRequest(method, nodeURL+target, strings.NewReader(body)))
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	response := must(http.DefaultClient.Do(request))
	defer response.Body.Close()
	content := string(must(io.ReadAll(response.Body)))
	if response.StatusCode != status {
		t.Fatalf("%s %s: got %d %s, want %d", method, target, response.StatusCode, content, status)
	}
	return response.Header, content
}

func counts(queue *distrikv.Queue) distrikv.QueueStatus {
	status := must(queue.Status(ctx))
	status.OldestAge = 0
	return status
}

func deadJobs(t *testing.T, queue *distrikv.Queue) (jobs []distrikv.DeadJob) {
	t.Helper()
	is(t, queue.EachDead(ctx, func(job distrikv.DeadJob) error { jobs = append(jobs, job); return nil }), nil)
	return jobs
}

func jobsIn(t *testing.T, queue *distrikv.Queue, state distrikv.JobState) (jobs []distrikv.ListedJob) {
	t.Helper()
	is(t, queue.Jobs(ctx, state, func(job distrikv.ListedJob) error { jobs = append(jobs, job); return nil }), nil)
	return jobs
}

// takenTwice returns a job whose hold has expired, and its next try.
func takenTwice(t *testing.T, queue *distrikv.Queue) (late, current *distrikv.Job) {
	must(queue.Add(ctx, nil))
	late = must(queue.TryTake(ctx, distrikv.Hold(100*time.Millisecond)))
	return late, must(queue.Take(within(t, patience), longHold))
}

func TestJobsPassBetweenTheLibraryAndPlainHTTP(t *testing.T) {
	prefix := ownPrefix(t)
	queue, name := client.Queue(prefix+"50% é?#"), prefix+"50%25%20%C3%A9%3F%23"
	for i, delay := range []time.Duration{0, time.Millisecond} {
		id := must(queue.Add(ctx, []byte("\xff\x00"), distrikv.ContentType("image/png"), distrikv.Delay(delay)))
		header, value := plain(t, "POST", "/v1/take/"+name+"?wait=1m", "", 200)
		equal(t, []string{header.Get("X-Job-Id"), header.Get("Content-Type"), value}, []string{id, "image/png", "\xff\x00"})
		is(t, must(client.JobOf(header.Get("X-Receipt"))).Finish(ctx, distrikv.OpIncrement(prefix+"done", 1)), nil)
		plain(t, "DELETE", "/v1/receipts/"+header.Get("X-Receipt"), "", 412)

		_, id = plain(t, "POST", fmt.Sprintf("/v1/queues/%s?delay=%dms", name, i), "text", 201, "Content-Type", "text/plain")
		job := must(queue.Take(within(t, patience), longHold))
		equal(t, []any{job.ID, job.ContentType, string(job.Value), job.Try}, []any{id, "text/plain", "text", 1})
		plain(t, "DELETE", "/v1/receipts/"+job.Receipt, "", 204)
		is(t, job.Extend(ctx, time.Minute), distrikv.ErrJobLost)
		is(t, job.Err(), distrikv.ErrJobLost)
	}
	equal(t, must(client.Count(ctx, prefix)), 1)
}

func TestALoneWorkerGetsAClientsJobsInOrder(t *testing.T) {
	queue := client.Queue(ownPrefix(t) + "q")
	ops, ids := make([]distrikv.Op, 20), []string{must(queue.Add(ctx, nil, distrikv.Delay(-time.Hour)))}
	for i := range ops {
		ops[i] = queue.OpAdd(nil)
	}
	for _, result := range append(must(client.Atomic(ctx, ops)), must(client.Batch(ctx, ops))...) {
		ids = append(ids, result.JobID())
	}
	must(queue.Add(ctx, nil, distrikv.Delay(time.Hour)))
	for _, id := range ids {
		equal(t, must(queue.TryTake(ctx, longHold)).ID, id)
	}
	is(t, errorOf(queue.TryTake(ctx)), distrikv.ErrNotFound)
	equal(t, counts(queue), distrikv.QueueStatus{Held: 41, Delayed: 1})
	eventually(t, "the jobs have an age", func() bool { return must(queue.Status(ctx)).OldestAge > 0 })
}

func TestAResentAddDoesNotBringBackAFinishedJob(t *testing.T) {
	name := ownPrefix(t) + "q"
	queue, other, once := client.Queue(name), newClient(t, distrikv.Config{}, nodeURL), distrikv.IdempotencyKey(name)
	id := must(queue.Add(ctx, []byte("mail"), once))
	is(t, must(queue.TryTake(ctx)).Finish(ctx), nil)
	equal(t, must(other.Queue(name).Add(ctx, []byte("mail"), once)), id)
	_, overHTTP := plain(t, "POST", "/v1/queues/"+name, "mail", 201, "Idempotency-Key", name)
	equal(t, overHTTP, id)
	is(t, errorOf(queue.Add(ctx, []byte("another"), once)), distrikv.ErrReused)

	node := newFakeNode(t, func(w http.ResponseWriter, r *http.Request) {
		defer func() { _ = must(queue.TryTake(ctx)).Finish(ctx) }()
		loseReply(w, r)
	}, forward)
	must(newClient(t, distrikv.Config{}, node.URL).Queue(name).Add(ctx, nil))
	equal(t, node.requests.Load(), 2)
	equal(t, counts(queue), distrikv.QueueStatus{})
}

func TestABatchThatAnotherClientResendsAddsItsJobsOnce(t *testing.T) {
	prefix := ownPrefix(t)
	queue, other := client.Queue(prefix+"q"), newClient(t, distrikv.Config{}, nodeURL)
	ops := []distrikv.Op{distrikv.OpIncrement(prefix+"n", 1), queue.OpAdd([]byte("same")), queue.OpAdd([]byte("same"))}
	once := distrikv.IdempotencyKey(prefix + "atomic")
	first := must(client.Atomic(ctx, ops, once))
	equal(t, must(other.Atomic(ctx, ops, once)), first)
	add := fmt.Sprintf(`{"op":"add_job","queue":"%sq","value":"same"}`, prefix)
	body := fmt.Sprintf(`{"atomic":true,"operations":[{"op":"increment","key":"%sn","by":1},%s,%s]}`, prefix, add, add)
	_, text := plain(t, "POST", "/v1/batch", body, 200, "Idempotency-Key", prefix+"atomic")
	var reply struct{ Results []struct{ ID string } }
	is(t, json.Unmarshal([]byte(text), &reply), nil)
	equal(t, []string{reply.Results[1].ID, reply.Results[2].ID}, []string{first[1].JobID(), first[2].JobID()})

	once = distrikv.IdempotencyKey(prefix + "independent")
	equal(t, must(client.Batch(ctx, ops, once)), must(other.Batch(ctx, ops, once)))
	equal(t, counts(queue), distrikv.QueueStatus{Ready: 4})
	equal(t, string(must(client.Get(ctx, prefix+"n")).Value), "2")
}

func TestAJobIsAddedAndFinishedOnlyWithItsTransaction(t *testing.T) {
	prefix := ownPrefix(t)
	queue := client.Queue(prefix + "q")
	must(queue.Add(ctx, nil))
	job, runs := must(queue.TryTake(ctx, longHold)), 0
	var failure *distrikv.Error
	errors.As(job.Finish(ctx, queue.OpAdd(nil), distrikv.OpPut(prefix+"k", nil, distrikv.IfExists())), &failure)
	equal(t, []any{failure.Code, failure.Index, errors.Is(failure, distrikv.ErrJobLost)}, []any{distrikv.ErrConditionFailed, 1, false})
	equal(t, counts(queue), distrikv.QueueStatus{Held: 1})

	is(t, client.Transact(ctx, func(tx *distrikv.Tx) error {
		tx.Add(queue.OpAdd(nil))
		tx.Add(job.OpFinish())
		_, err := tx.Scan(ctx, prefix+"data/")
		if runs++; runs == 1 {
			must(client.Put(ctx, prefix+"data/k", nil))
		}
		return err
	}), nil)
	equal(t, runs, 2)
	equal(t, counts(queue), distrikv.QueueStatus{Ready: 1})
	is(t, job.Err(), nil)
}

func TestAnEndedReceiptIsAFinalErrorAndWritesNothing(t *testing.T) {
	prefix := ownPrefix(t)
	late, current := takenTwice(t, client.Queue(prefix+"q"))
	equal(t, []any{current.ID, current.Try}, []any{late.ID, 2})
	effect, runs := distrikv.OpIncrement(prefix+"n", 1), 0
	var failure *distrikv.Error
	errors.As(errorOf(client.Atomic(ctx, []distrikv.Op{effect, current.OpFinish(), late.OpFinish()})), &failure)
	equal(t, failure.Index, 2)
	is(t, current.Err(), nil)
	is(t, late.Err(), distrikv.ErrJobLost)
	is(t, client.Transact(ctx, func(tx *distrikv.Tx) error {
		runs++
		_, _ = tx.Get(ctx, prefix+"n")
		tx.Add(effect)
		tx.Add(late.OpFinish())
		return nil
	}), distrikv.ErrJobLost, distrikv.ErrConditionFailed)
	equal(t, runs, 1)
	for _, err := range []error{late.Finish(ctx), late.GiveBack(ctx, 0), late.Extend(ctx, time.Minute)} {
		is(t, err, distrikv.ErrJobLost, distrikv.ErrConditionFailed)
	}
	equal(t, must(client.Atomic(ctx, []distrikv.Op{effect, current.OpFinish()}))[0].Counter, 1)
	is(t, current.Finish(ctx, effect), distrikv.ErrJobLost)
	equal(t, string(must(client.Get(ctx, prefix+"n")).Value), "1")
	equal(t, must(client.Count(ctx, prefix)), 1)
}

func TestLostRepliesRepeatAFinishAndAGiveBackButNoTake(t *testing.T) {
	name := ownPrefix(t) + "q"
	queue := client.Queue(name)
	must(client.Atomic(ctx, []distrikv.Op{queue.OpAdd(nil), queue.OpAdd(nil), queue.OpAdd(nil), queue.OpAdd(nil)}))
	node := newFakeNode(t, loseReply, forward, loseReply, forward, forward, loseReply, forward)
	flaky := newClient(t, distrikv.Config{}, node.URL).Queue(name)
	is(t, errorOf(flaky.TryTake(ctx, longHold)), distrikv.ErrUnknownOutcome)
	is(t, must(flaky.TryTake(ctx, longHold)).Finish(ctx), nil)
	is(t, must(flaky.TryTake(ctx, longHold)).GiveBack(ctx, time.Hour), nil)
	equal(t, counts(queue), distrikv.QueueStatus{Ready: 1, Held: 1, Delayed: 1})
}

func TestDeadJobsAreListedRevivedAndDropped(t *testing.T) {
	queue, once := client.Queue(ownPrefix(t)+"q"), distrikv.Tries(1)
	var want []distrikv.DeadJob
	for _, value := range []string{"", "text", "\xff", "last"} {
		id := must(queue.Add(ctx, []byte(value), distrikv.ContentType("a/b")))
		want = append(want, distrikv.DeadJob{ID: id, Value: []byte(value), ContentType: "a/b"})
		is(t, must(queue.TryTake(ctx, once)).GiveBack(ctx, 0), nil)
		is(t, errorOf(queue.TryTake(ctx, once)), distrikv.ErrNotFound)
	}
	listed := deadJobs(t, queue)
	for i := range listed {
		want[i].Error, want[i].Tries, want[i].DiedAt = listed[i].Error, 1, listed[i].DiedAt
	}
	equal(t, listed, want)
	is(t, queue.EachDead(ctx, func(distrikv.DeadJob) error { return io.EOF }), io.EOF)
	is(t, queue.Drop(ctx, ""), distrikv.ErrBadRequest)
	is(t, queue.Drop(ctx, want[0].ID), nil)
	is(t, queue.Revive(ctx, want[0].ID), distrikv.ErrNotFound)
	is(t, queue.Revive(ctx, want[1].ID), nil)
	job := must(queue.TryTake(ctx, once))
	equal(t, []any{job.ID, job.Try}, []any{want[1].ID, 1})
	equal(t, must(queue.ReviveAll(ctx)), 2)
	is(t, job.GiveBack(ctx, 0), nil)
	eventually(t, "the job is dead again", func() bool { _, _ = queue.TryTake(ctx, once, longHold); return counts(queue).Dead == 1 })
	equal(t, must(queue.DropAll(ctx)), 1)
	equal(t, counts(queue), distrikv.QueueStatus{Held: 2})
}

func TestASnoozeUsesNoTryAndSetAsideKeepsWhatFitsOfItsText(t *testing.T) {
	queue, started := client.Queue(ownPrefix(t)+"q"), time.Now().Add(-time.Millisecond)
	must(queue.Add(ctx, nil))
	snoozed := must(queue.TryTake(ctx, longHold))
	is(t, snoozed.Snooze(ctx, -time.Second), nil)
	is(t, snoozed.SetAside(ctx, ""), distrikv.ErrJobLost)
	job := must(queue.TryTake(ctx, longHold))
	is(t, job.SetAside(ctx, "\xff"+strings.Repeat("é", 3000)), nil)
	dead := deadJobs(t, queue)[0]
	equal(t, []any{job.Try, dead.Tries, dead.Error, dead.DiedAt.After(started)}, []any{1, 1, "\ufffd" + strings.Repeat("é", 2046), true})
}

func TestJobsAreListedByState(t *testing.T) {
	queue := client.Queue(ownPrefix(t) + "q")
	heldID := must(queue.Add(ctx, nil))
	must(queue.TryTake(ctx, longHold))
	readyID := must(queue.Add(ctx, []byte("\xff"), distrikv.ContentType("a/b")))
	delayedID := must(queue.Add(ctx, nil, distrikv.Delay(time.Hour)))
	ready, held, delayed := jobsIn(t, queue, distrikv.JobsReady), jobsIn(t, queue, distrikv.JobsHeld)[0], jobsIn(t, queue, distrikv.JobsDelayed)[0]
	equal(t, ready, []distrikv.ListedJob{{ID: readyID, Value: []byte("\xff"), ContentType: "a/b", DueAt: ready[0].DueAt}})
	equal(t, []any{held.ID, held.Tries, held.Worker, held.HoldLeft > time.Minute}, []any{heldID, 1, fmt.Sprint(must(os.Hostname()), ":", os.Getpid()), true})
	equal(t, []any{delayed.ID, delayed.DueAt.Sub(ready[0].DueAt) >= time.Hour}, []any{delayedID, true})
	is(t, queue.Jobs(ctx, distrikv.JobsReady, func(distrikv.ListedJob) error { return io.EOF }), io.EOF)
	is(t, queue.Jobs(ctx, "dead", nil), distrikv.ErrBadRequest)
}

func TestQueuesArePausedAndListed(t *testing.T) {
	prefix := ownPrefix(t) + "50% é/"
	paused, other := client.Queue(prefix+"a"), client.Queue(prefix+"b/c")
	must(paused.Add(ctx, nil))
	must(other.Add(ctx, nil, distrikv.Delay(time.Hour)))
	is(t, paused.Pause(ctx), nil)
	is(t, errorOf(paused.TryTake(ctx)), distrikv.ErrNotFound)
	want := []distrikv.ListedQueue{{Name: prefix + "a", QueueStatus: distrikv.QueueStatus{Ready: 1, Paused: true}},
		{Name: prefix + "b/c", QueueStatus: distrikv.QueueStatus{Delayed: 1}}}
	equal(t, counts(paused), want[0].QueueStatus)
	for _, folder := range []string{prefix, strings.TrimSuffix(prefix, "/")} {
		list := must(client.Queues(ctx, folder))
		list.Queues[0].OldestAge = 0
		equal(t, list, distrikv.QueueList{Queues: want})
	}
	equal(t, len(must(client.Queues(ctx, "")).Queues) >= 2, true)
	equal(t, must(client.Queues(ctx, prefix+"none/")), distrikv.QueueList{})
	is(t, paused.Resume(ctx), nil)
	must(paused.Take(within(t, patience)))

	cut := newFakeNode(t, answer(200, `{"queues":[],"incomplete":"why"}`))
	equal(t, must(newClient(t, distrikv.Config{}, cut.URL).Queues(ctx, "")).Incomplete, "why")
}

func TestADelayThatIsATimestampIsRefused(t *testing.T) {
	queue, timestamp := client.Queue(ownPrefix(t)+"q"), time.Duration(time.Now().UnixNano())
	must(queue.Add(ctx, nil, distrikv.Delay(49*365*24*time.Hour)))
	must(queue.Add(ctx, nil, distrikv.Delay(0)))
	job := must(queue.TryTake(ctx, longHold))
	for _, err := range []error{errorOf(queue.Add(ctx, nil, distrikv.Delay(timestamp))), job.GiveBack(ctx, timestamp), job.Snooze(ctx, timestamp)} {
		is(t, err, distrikv.ErrBadRequest)
		equal(t, strings.Contains(err.Error(), "timestamp"), true)
	}
	equal(t, counts(queue), distrikv.QueueStatus{Held: 1, Delayed: 1})
}

func TestDeadJobsFollowTheCursor(t *testing.T) {
	t.Parallel()
	page := func(cursor, body string) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			if got := strings.Join(r.URL.Query()["cursor"], ","); got != cursor {
				t.Errorf("got the cursor %q, want %q", got, cursor)
			}
			answer(200, body)(w, r)
		}
	}
	node := newFakeNode(t, page("00", `{"revived":2,"cursor":"a"}`), page("a", `{"revived":3,"cursor":"b"}`), page("b", `{"revived":1}`))
	equal(t, must(newClient(t, distrikv.Config{}, node.URL).Queue("q").ReviveAll(ctx)), 6)
}

func TestAQueueRefusesBadNamesSizesAndOptions(t *testing.T) {
	prefix := ownPrefix(t)
	longest := prefix + strings.Repeat("x", 400-len(prefix))
	for _, name := range []string{"", "a/", "{a}", "a}/b", "a\n", "a\x7f", "\xff", longest + "x"} {
		bad := client.Queue(name)
		for _, err := range []error{errorOf(bad.Add(ctx, nil)), errorOf(client.Atomic(ctx, []distrikv.Op{bad.OpAdd(nil)})),
			errorOf(bad.Take(ctx)), errorOf(bad.Status(ctx)), errorOf(bad.DropAll(ctx)), bad.Work(ctx, succeed)} {
			is(t, err, distrikv.ErrBadRequest)
		}
	}
	queue, largest := client.Queue(longest), bytes.Repeat([]byte{0xff}, 1<<20)
	is(t, errorOf(queue.Add(ctx, append(largest, 0))), distrikv.ErrTooLarge)
	must(queue.Add(ctx, largest, distrikv.IdempotencyKey(prefix)))
	job := must(queue.TryTake(ctx, longHold))
	equal(t, job.Value, largest)
	for _, err := range []error{
		errorOf(queue.Add(ctx, nil, distrikv.TTL(time.Hour))), errorOf(queue.Add(ctx, nil, distrikv.Delay(distrikv.Forever))),
		errorOf(queue.Take(ctx, distrikv.Hold(30))), errorOf(queue.Take(ctx, distrikv.Tries(0))), errorOf(queue.Take(ctx, distrikv.Concurrency(2))),
		queue.Work(ctx, nil), queue.Work(ctx, succeed, distrikv.Concurrency(0)), queue.Work(ctx, succeed, distrikv.RetryDelay(time.Hour, time.Second)),
		queue.Work(ctx, succeed, distrikv.TimeLimit(-1)), queue.Work(ctx, succeed, distrikv.GracePeriod(-1)),
		errorOf(client.JobOf("../kv/key")), errorOf(client.JobOf(job.Receipt + "x")), job.Extend(ctx, 0),
		errorOf(client.Batch(ctx, []distrikv.Op{job.OpFinish()})), errorOf(client.Atomic(ctx, []distrikv.Op{new(distrikv.Job).OpFinish()})),
	} {
		is(t, err, distrikv.ErrBadRequest)
	}
	is(t, job.Finish(ctx), nil)
}

func TestAQueuesCallsReportMissingRoutes(t *testing.T) {
	name := ownPrefix(t) + "q"
	for _, refusal := range []http.HandlerFunc{http.NotFound, refuse(404, "unknown_path")} {
		queue := newClient(t, distrikv.Config{}, newFakeNode(t, refusal).URL).Queue(name)
		for _, err := range []error{errorOf(queue.Take(ctx)), errorOf(queue.Status(ctx)), queue.Revive(ctx, "id"), queue.Work(ctx, succeed)} {
			is(t, err, distrikv.ErrBadRequest)
			equal(t, strings.Contains(err.Error(), "does not serve job queues"), true)
		}
	}
}

// A full quota refuses the application's writes, unless the job has made space for them.
func TestAFinishRunsBeforeTheOtherWrites(t *testing.T) {
	prefix := ownPrefix(t)
	var body struct{ Operations []struct{ Op string } }
	sent := make(chan []byte, 1)
	node := newFakeNode(t, forward, func(w http.ResponseWriter, r *http.Request) {
		content := must(io.ReadAll(r.Body))
		sent <- content
		r.Body = io.NopCloser(bytes.NewReader(content))
		forward(w, r)
	})
	must(client.Queue(prefix+"q").Add(ctx, nil))
	job := must(newClient(t, distrikv.Config{}, node.URL).Queue(prefix+"q").TryTake(ctx, longHold))
	is(t, job.Finish(ctx, distrikv.OpCheckPrefix(prefix+"data/", distrikv.Version{}), distrikv.OpPut(prefix+"data/k", nil)), nil)
	is(t, json.Unmarshal(<-sent, &body), nil)
	equal(t, fmt.Sprint(body.Operations), "[{check} {delete} {delete} {delete} {put}]")
}

func TestAProxyThatCleansPathsCannotChangeAQueuesName(t *testing.T) {
	prefix := ownPrefix(t)
	proxy := newFakeNode(t, func(w http.ResponseWriter, r *http.Request) {
		r.URL.Path, r.URL.RawPath = path.Clean(r.URL.Path), ""
		forward(w, r)
	})
	queue := newClient(t, distrikv.Config{}, proxy.URL).Queue(prefix + "a//q")
	id := must(queue.Add(ctx, nil))
	is(t, queue.Work(ctx, succeed), distrikv.ErrBadRequest)
	equal(t, must(client.Queue(prefix+"a//q").TryTake(ctx)).ID, id)
}

// Programs may write a Result without field names, or convert it to a type of their own.
func TestAResultKeepsItsFields(t *testing.T) {
	equal(t, reflect.TypeOf(distrikv.Result{}).NumField(), 6)
	for _, key := range []string{"", "k", "ready/" + strings.Repeat("1", 16) + "-" + strings.Repeat("a", 24), "{q}.queue/ids/a"} {
		equal(t, distrikv.Result{Entry: distrikv.Entry{Key: key}}.JobID(), "")
	}
}
