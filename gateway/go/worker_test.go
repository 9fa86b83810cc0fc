package distrikv_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"runtime"
	"runtime/pprof"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"distrikv"
)

type handler = func(context.Context, *distrikv.Job) error

func succeed(context.Context, *distrikv.Job) error { return nil }

// A worker runs Work until stop, or the end of the test.
type worker struct {
	reports chan error
	cancel  context.CancelFunc
	ended   chan error
}

func startWorker(t *testing.T, queue *distrikv.Queue, handle handler, opts ...distrikv.Option) *worker {
	working, cancel := context.WithCancel(ctx)
	t.Cleanup(cancel)
	w := &worker{make(chan error, 1000), cancel, make(chan error, 1)}
	opts = append(opts, distrikv.OnError(func(_ *distrikv.Job, err error) { w.reports <- err }))
	go pprof.Do(working, pprof.Labels("test", t.Name()), func(ctx context.Context) { w.ended <- queue.Work(ctx, handle, opts...) })
	return w
}

// stop returns the reports that the test has not received.
func (w *worker) stop(t *testing.T) (reports []error) {
	t.Helper()
	w.cancel()
	is(t, receive(t, w.ended), nil)
	for len(w.reports) > 0 {
		reports = append(reports, <-w.reports)
	}
	return reports
}

func receive[T any](t *testing.T, values <-chan T) T {
	t.Helper()
	select {
	case value := <-values:
		return value
	case <-time.After(patience):
		t.Fatal("nothing has arrived")
		panic("unreachable")
	}
}

func reaches(t *testing.T, queue *distrikv.Queue, want distrikv.QueueStatus) {
	t.Helper()
	eventually(t, fmt.Sprintf("the queue has %+v", want), func() bool { return counts(queue) == want })
}

// goroutinesOf returns the stacks in the library of the goroutines that the test's workers have started.
func goroutinesOf(t *testing.T) (stacks []string) {
	var profile strings.Builder
	is(t, pprof.Lookup("goroutine").WriteTo(&profile, 1), nil)
	for _, stack := range strings.Split(profile.String(), "\n\n") {
		if strings.Contains(stack, `"`+t.Name()+`"`) && !strings.Contains(stack, "net/http.(*persistConn)") {
			stacks = append(stacks, stack)
		}
	}
	return stacks
}

func TestAFailingJobIsSetAsideAndEndsNoWorker(t *testing.T) {
	queue := client.Queue(ownPrefix(t) + "q")
	bad, refusal := must(queue.Add(ctx, []byte("bad"))), errors.New("refused")
	must(queue.Add(ctx, []byte("good")))
	w := startWorker(t, queue, func(_ context.Context, job *distrikv.Job) error {
		switch {
		case job.ID != bad:
			return nil
		case job.Try == 1:
			panic("broken")
		case job.Try == 2:
			runtime.Goexit()
		}
		return refusal
	}, longHold, distrikv.Tries(3), distrikv.RetryDelay(time.Millisecond, time.Second))
	reaches(t, queue, distrikv.QueueStatus{Dead: 1})
	reports := w.stop(t)
	equal(t, len(reports), 3)
	equal(t, strings.Contains(reports[0].Error(), "broken") && strings.Contains(reports[0].Error(), "worker_test.go"), true)
	is(t, reports[2], refusal)
	equal(t, deadJobs(t, queue)[0].Error, "refused")
}

func TestANilPointerAsAnErrorEndsNoWorker(t *testing.T) {
	queue := client.Queue(ownPrefix(t) + "q")
	must(queue.Add(ctx, nil))
	w := startWorker(t, queue, func(context.Context, *distrikv.Job) error { return (*os.PathError)(nil) }, longHold, distrikv.Tries(1))
	reaches(t, queue, distrikv.QueueStatus{Dead: 1})
	equal(t, len(w.stop(t)), 1)
	equal(t, strings.Contains(deadJobs(t, queue)[0].Error, "PathError"), true)
}

func TestAPermanentErrorKeepsItsCause(t *testing.T) {
	queue := client.Queue(ownPrefix(t) + "q")
	must(queue.Add(ctx, nil))
	w := startWorker(t, queue, func(context.Context, *distrikv.Job) error { return distrikv.PermanentError(io.EOF) }, longHold)
	is(t, receive(t, w.reports), io.EOF)
	equal(t, w.stop(t), nil)
	equal(t, counts(queue), distrikv.QueueStatus{Dead: 1})
	is(t, distrikv.PermanentError(nil), nil)
}

func TestTheTimeLimitIsTheDeadlineOfTheHandlersContext(t *testing.T) {
	queue := client.Queue(ownPrefix(t) + "q")
	must(queue.Add(ctx, nil))
	seen := make(chan error, 1)
	w := startWorker(t, queue, func(ctx context.Context, _ *distrikv.Job) error {
		<-ctx.Done()
		seen <- ctx.Err()
		return nil
	}, longHold, distrikv.Tries(1), distrikv.TimeLimit(50*time.Millisecond))
	is(t, receive(t, seen), context.DeadlineExceeded)
	is(t, receive(t, w.reports), distrikv.ErrTimeLimitExceeded)
	equal(t, w.stop(t), nil)
}

// The first finishes are held up, so the others must share requests, however the goroutines are scheduled.
func TestFinishesShareRequestsOfAtMost256Receipts(t *testing.T) {
	const jobs = 600
	name, adds := ownPrefix(t)+"q", make([]distrikv.Op, jobs)
	for i := range adds {
		adds[i] = client.Queue(name).OpAdd(nil)
	}
	must(client.Batch(ctx, adds))
	var started, finishes atomic.Int32
	var ended sync.WaitGroup
	ended.Add(jobs)
	allStarted := make(chan struct{})
	node := newFakeNode(t, func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength > 0 {
			finishes.Add(1)
			ended.Wait()
		}
		forward(w, r)
	})
	w := startWorker(t, newClient(t, distrikv.Config{}, node.URL).Queue(name), func(context.Context, *distrikv.Job) error {
		defer ended.Done()
		if started.Add(1) == jobs {
			close(allStarted)
		}
		<-allStarted
		return nil
	}, longHold, distrikv.Concurrency(jobs))
	reaches(t, client.Queue(name), distrikv.QueueStatus{})
	w.stop(t)
	equal(t, started.Load(), jobs)
	equal(t, finishes.Load() < jobs/10, true)
}

func TestAWorkerTakesAtThePrimaryOrStaysAtOneNode(t *testing.T) {
	name := ownPrefix(t) + "q"
	for _, hasPrimary := range []bool{true, false} {
		other := newFakeNode(t, forward)
		urls := []string{other.URL, nodeURL}
		third := newFakeNode(t, forward)
		if !hasPrimary {
			urls[1] = third.URL
		}
		queue := newClient(t, distrikv.Config{}, urls...).Queue(name)
		for i := 0; i < 10; i++ {
			must(queue.Add(ctx, nil))
		}
		other.requests.Store(0)
		third.requests.Store(0)
		w := startWorker(t, queue, succeed, longHold)
		reaches(t, client.Queue(name), distrikv.QueueStatus{})
		w.stop(t)
		equal(t, other.requests.Load() == 0 || !hasPrimary && third.requests.Load() == 0, true)
	}
}

// Its hold has ended, so a take for the free slot would get the same job.
func TestAWorkerThatCannotExtendDoesNotTakeItsOwnJobAgain(t *testing.T) {
	name := ownPrefix(t) + "q"
	var isCut atomic.Bool
	var takes, starts atomic.Int32
	node := newFakeNode(t, func(w http.ResponseWriter, r *http.Request) {
		isTake := strings.HasPrefix(r.URL.Path, "/v1/take/")
		if isTake {
			takes.Add(1)
			defer takes.Add(-1)
		}
		if isTake && starts.Load() > 0 && r.URL.Query().Has("wait") {
			hang(w, r)
		} else if !isTake && isCut.Load() {
			refuse(503, "unavailable")(w, r)
		} else {
			forward(w, r)
		}
	})
	release := make(chan struct{})
	must(client.Queue(name).Add(ctx, nil))
	w := startWorker(t, newClient(t, distrikv.Config{}, node.URL).Queue(name), func(context.Context, *distrikv.Job) error {
		starts.Add(1)
		<-release
		return nil
	}, distrikv.Hold(time.Second), distrikv.Concurrency(2))
	eventually(t, "the job runs beside an open take", func() bool { return starts.Load() == 1 && takes.Load() == 1 })
	isCut.Store(true)
	// On a busy machine, the refusal can come after the extension's short timeout.
	if err := receive(t, w.reports); !errors.Is(err, distrikv.ErrUnknownOutcome) {
		is(t, err, distrikv.ErrUnavailable)
	}
	equal(t, takes.Load(), 0)
	isCut.Store(false)
	eventually(t, "the worker takes again", func() bool { return takes.Load() == 1 })
	close(release)
	w.stop(t)
	equal(t, counts(client.Queue(name)), distrikv.QueueStatus{})
}

func TestAFailedJobWaitsLongerAfterEachTryButNotAfterItsLast(t *testing.T) {
	name := ownPrefix(t) + "q"
	delays := make(chan time.Duration, 5)
	node := newFakeNode(t, func(w http.ResponseWriter, r *http.Request) {
		if delay, err := time.ParseDuration(r.URL.Query().Get("delay")); err == nil {
			delays <- delay
			r.URL.RawQuery = "delay=0s"
		}
		forward(w, r)
	})
	queue := newClient(t, distrikv.Config{}, node.URL).Queue(name)
	must(queue.Add(ctx, nil))
	w := startWorker(t, queue, func(context.Context, *distrikv.Job) error { return errors.New("refused") }, longHold, distrikv.Tries(5), distrikv.RetryDelay(time.Hour, 5*time.Hour))
	for _, hours := range []time.Duration{1, 2, 4, 5} {
		if delay := receive(t, delays); delay > hours*time.Hour || delay < hours*45*time.Minute {
			t.Errorf("got the delay %v, want about %d hours", delay, hours)
		}
	}
	reaches(t, client.Queue(name), distrikv.QueueStatus{Dead: 1})
	w.stop(t)
	equal(t, len(delays), 0)
}

func TestAJobThatOutlastsItsHoldStartsOnce(t *testing.T) {
	queue := client.Queue(ownPrefix(t) + "q")
	must(queue.Add(ctx, nil))
	var starts atomic.Int32
	w := startWorker(t, queue, func(ctx context.Context, _ *distrikv.Job) error {
		starts.Add(1)
		time.Sleep(7 * time.Second)
		return ctx.Err()
	}, distrikv.Hold(5*time.Second), distrikv.Concurrency(2))
	reaches(t, queue, distrikv.QueueStatus{})
	equal(t, w.stop(t), nil)
	equal(t, starts.Load(), 1)
}

func TestADueJobAndACrashedWorkersJobDoNotWaitForTheBacklog(t *testing.T) {
	queue := client.Queue(ownPrefix(t) + "q")
	crashed := must(queue.Add(ctx, nil))
	must(queue.TryTake(ctx, distrikv.Hold(200*time.Millisecond)))
	must(client.Batch(ctx, []distrikv.Op{queue.OpAdd(nil), queue.OpAdd(nil), queue.OpAdd(nil)}))
	reaches(t, queue, distrikv.QueueStatus{Ready: 4})
	started := make(chan string, 5)
	w := startWorker(t, queue, func(_ context.Context, job *distrikv.Job) error { started <- job.ID; return nil }, longHold)
	equal(t, receive(t, started), crashed)
	reaches(t, queue, distrikv.QueueStatus{})
	delayed := must(queue.Add(ctx, nil, distrikv.Delay(200*time.Millisecond)))
	equal(t, []string{<-started, <-started, <-started, receive(t, started)}[3], delayed)
	equal(t, w.stop(t), nil)
}

func TestAHandlerLearnsThatItsJobIsLost(t *testing.T) {
	prefix := ownPrefix(t)
	queue := client.Queue(prefix + "q")
	must(queue.Add(ctx, nil))
	w := startWorker(t, queue, func(handling context.Context, job *distrikv.Job) error {
		_ = must(client.JobOf(job.Receipt)).GiveBack(ctx, time.Hour)
		<-handling.Done()
		return job.Finish(ctx, distrikv.OpPut(prefix+"effect", nil))
	}, distrikv.Hold(100*time.Millisecond))
	eventually(t, "the loss is reported", func() bool { return errors.Is(receive(t, w.reports), distrikv.ErrJobLost) })
	equal(t, w.stop(t), nil)
	is(t, errorOf(client.Get(ctx, prefix+"effect")), distrikv.ErrNotFound)
}

func TestAnExtensionThatSeesTheHandlersOwnCommitIsNoLoss(t *testing.T) {
	prefix := ownPrefix(t)
	var refusals atomic.Int32
	node := newFakeNode(t, func(w http.ResponseWriter, r *http.Request) {
		reply := httptest.NewRecorder()
		if forward(reply, r); reply.Code == http.StatusPreconditionFailed {
			refusals.Add(1)
		}
		for r.URL.Path == "/v1/batch" && refusals.Load() < 2 && r.Context().Err() == nil {
			time.Sleep(10 * time.Millisecond)
		}
		for name, values := range reply.Header() {
			w.Header()[name] = values
		}
		w.WriteHeader(reply.Code)
		_, _ = reply.Body.WriteTo(w)
	})
	must(client.Queue(prefix+"q").Add(ctx, nil))
	outcome := make(chan error, 1)
	w := startWorker(t, newClient(t, distrikv.Config{}, node.URL).Queue(prefix+"q"), func(ctx context.Context, job *distrikv.Job) error {
		outcome <- job.Finish(ctx, distrikv.OpPut(prefix+"effect", nil))
		return nil
	}, distrikv.Hold(300*time.Millisecond))
	is(t, receive(t, outcome), nil)
	for _, err := range w.stop(t) {
		equal(t, errors.Is(err, distrikv.ErrJobLost), false)
	}
}

func TestAStopLetsHandlersEndAndLeavesNoTakeOrGoroutine(t *testing.T) {
	queue := newClient(t, distrikv.Config{}, nodeURL).Queue(ownPrefix(t) + "q")
	started, release := make(chan string, 4), make(chan struct{})
	w := startWorker(t, queue, func(ctx context.Context, _ *distrikv.Job) error {
		test, _ := pprof.Label(ctx, "test")
		started <- test
		<-release
		return ctx.Err()
	}, longHold, distrikv.Concurrency(4))
	must(client.Batch(ctx, []distrikv.Op{queue.OpAdd(nil), queue.OpAdd(nil)}))
	equal(t, []string{receive(t, started), receive(t, started)}, []string{t.Name(), t.Name()})
	isTaking := func() bool { return strings.Contains(fmt.Sprint(goroutinesOf(t)), "(*worker).take+") }
	eventually(t, "the others wait", isTaking)
	w.cancel()
	eventually(t, "the takes are withdrawn", func() bool { return !isTaking() })
	must(queue.Add(ctx, nil))
	equal(t, len(w.ended), 0)
	close(release)
	equal(t, w.stop(t), nil)
	equal(t, counts(queue), distrikv.QueueStatus{Ready: 1})
	eventually(t, "all goroutines have ended", func() bool { return len(goroutinesOf(t)) == 0 })
}

func TestAWorkerOutlastsOutagesButNotAClosedClient(t *testing.T) {
	name := ownPrefix(t) + "q"
	node := newFakeNode(t, answer(502, "a proxy's page"), refuse(507, "disk_full"), refuse(401, "unauthenticated"), forward)
	must(client.Queue(name).Add(ctx, nil))
	own, started := newClient(t, distrikv.Config{}, node.URL), make(chan struct{})
	w := startWorker(t, own.Queue(name), func(ctx context.Context, _ *distrikv.Job) error {
		close(started)
		<-ctx.Done()
		return ctx.Err()
	}, longHold)
	receive(t, started)
	own.Close()
	is(t, receive(t, w.ended), distrikv.ErrClosed)
}

func TestAWorkerEndsIfItsTokenStaysInvalid(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, refuse(401, "unauthenticated"))
	w := startWorker(t, newClient(t, distrikv.Config{}, node.URL).Queue("q"), succeed, distrikv.Concurrency(3))
	is(t, receive(t, w.ended), distrikv.ErrUnauthenticated)
}

func TestALoneWorkerLeavesAFrozenNodeWithoutASecondOpenTake(t *testing.T) {
	name := ownPrefix(t) + "q"
	var frozen *fakeNode
	var hasHungUp atomic.Bool
	hasFrozen := make(chan struct{})
	frozen = newFakeNode(t, forward, func(w http.ResponseWriter, r *http.Request) { // the first take does not wait
		frozen.isFrozen.Store(true)
		close(hasFrozen)
		hang(w, r)
		hasHungUp.Store(true)
	})
	own, started := newClient(t, distrikv.Config{Timeout: 2 * time.Second}, frozen.URL), make(chan error, 1)
	w := startWorker(t, own.Queue(name), func(context.Context, *distrikv.Job) error { started <- nil; return nil }, longHold)
	receive(t, hasFrozen)
	is(t, own.SetNodes(frozen.URL, nodeURL), nil)
	must(client.Queue(name).Add(ctx, nil))
	receive(t, started)
	equal(t, len(w.reports) > 0, true) // the first call had ended
	is(t, <-w.reports, distrikv.ErrUnknownOutcome)
	eventually(t, "the take is withdrawn", hasHungUp.Load)
	w.stop(t)
}

func TestAStopRunsTheJobOfATakeThatWasJustSent(t *testing.T) {
	name := ownPrefix(t) + "q"
	eventually(t, "the take is answered in time", func() bool { // a busy machine may need several rounds
		working, stop := context.WithCancel(ctx)
		defer stop()
		node := newFakeNode(t, func(w http.ResponseWriter, r *http.Request) {
			stop()
			time.Sleep(10 * time.Millisecond)
			forward(w, r)
		})
		must(client.Queue(name).Add(ctx, nil))
		hasRun := false
		handle := func(context.Context, *distrikv.Job) error { hasRun = true; return nil }
		is(t, newClient(t, distrikv.Config{}, node.URL).Queue(name).Work(working, handle), nil)
		return hasRun
	})
}

func TestAStopRunsTheJobOfAnAnswerThatIsOnItsWay(t *testing.T) {
	name := ownPrefix(t) + "q"
	eventually(t, "the answer arrives in time", func() bool { // a busy machine may need several rounds
		working, stop := context.WithCancel(ctx)
		defer stop()
		node := newFakeNode(t, func(w http.ResponseWriter, r *http.Request) {
			taken := httptest.NewRecorder()
			forward(taken, r)
			stop()
			hang(w, r) // until the worker withdraws the take
			answer(taken.Code, taken.Body.String())(w, r)
		}, forward)
		must(client.Queue(name).Add(ctx, nil))
		hasRun := false
		handle := func(context.Context, *distrikv.Job) error { hasRun = true; return nil }
		is(t, newClient(t, distrikv.Config{}, node.URL).Queue(name).Work(working, handle, longHold), nil)
		return hasRun
	})
}

func TestAWorkerOutlastsAProxyThatAnswers404WithoutABackend(t *testing.T) {
	name, down := ownPrefix(t)+"q", http.NotFound
	must(client.Queue(name).Add(ctx, nil))
	balancer := newFakeNode(t, forward, down, forward, down, down, down, down, down, down, down, forward) // a take, its finish, and the next take
	var starts atomic.Int32
	w := startWorker(t, newClient(t, distrikv.Config{}, balancer.URL).Queue(name),
		func(context.Context, *distrikv.Job) error { starts.Add(1); return nil }, longHold)
	eventually(t, "the proxy forwards again", func() bool { return balancer.requests.Load() > 10 || len(w.ended) > 0 })
	equal(t, len(w.stop(t)), 0)
	equal(t, starts.Load(), 1)
	equal(t, counts(client.Queue(name)), distrikv.QueueStatus{})
}

// Nothing extends the hold of a job that is taken and not started.
func TestASlowReportDelaysNoTakenJobButDelaysTheEndOfWork(t *testing.T) {
	t.Parallel()
	for _, cause := range []string{"lost job", "overdue take", "overdue finish"} {
		cause := cause
		t.Run(cause, func(t *testing.T) {
			t.Parallel()
			reporting, began := context.WithCancel(ctx)
			defer began()
			released, release := context.WithCancel(ctx)
			defer release()
			allFinished := make(chan struct{}, 1)
			var hasTaken atomic.Bool
			// A real node may answer a finish without the next job.
			node := newFakeNode(t, func(w http.ResponseWriter, r *http.Request) {
				switch receipt := string(must(io.ReadAll(r.Body))); {
				case r.Method == http.MethodGet:
					fmt.Fprint(w, "{}")
				case receipt == "first":
					status := http.StatusNoContent
					if cause == "lost job" {
						status = http.StatusPreconditionFailed
					} else if cause == "overdue finish" {
						<-reporting.Done()
					}
					fmt.Fprintf(w, `{"finished":[%d],"jobs":[{"receipt":"second","try":1}]}`, status)
				case receipt == "second":
					fmt.Fprint(w, `{"finished":[204],"jobs":[]}`)
					allFinished <- struct{}{}
				case hasTaken.Swap(true):
					hang(w, r)
				default:
					if cause == "overdue take" {
						<-reporting.Done()
					}
					fmt.Fprint(w, `{"finished":[],"jobs":[{"receipt":"first","try":1}]}`)
				}
			})
			working, stop := context.WithCancel(ctx)
			defer stop()
			queue, ended := newClient(t, distrikv.Config{}, node.URL).Queue("q"), make(chan error, 1)
			slowReport := distrikv.OnError(func(*distrikv.Job, error) { began(); <-released.Done() })
			go func() { ended <- queue.Work(working, succeed, longHold, slowReport) }()
			receive(t, reporting.Done())
			receive(t, allFinished)
			stop()
			time.Sleep(300 * time.Millisecond) // lets a wrong return show
			equal(t, len(ended), 0)
			release()
			is(t, receive(t, ended), nil)
		})
	}
}

// The probe of the take's node would wait for the take's connection, and so fail.
func TestAWorkerWithFewConnectionsWaitsForASlowTake(t *testing.T) {
	name := ownPrefix(t) + "q"
	must(client.Queue(name).Add(ctx, nil))
	var hasTaken atomic.Bool
	outcome := make(chan error, 1)
	slowOnce := func(w http.ResponseWriter, r *http.Request) {
		if !hasTaken.Swap(true) {
			select {
			case <-r.Context().Done():
			case <-time.After(8 * time.Second): // a probe has failed by then
			}
			outcome <- r.Context().Err()
		}
		forward(w, r)
	}
	config := distrikv.Config{Transport: &http.Transport{MaxConnsPerHost: 1}}
	w := startWorker(t, newClient(t, config, newFakeNode(t, slowOnce).URL, newFakeNode(t, slowOnce).URL).Queue(name), succeed, longHold)
	is(t, receive(t, outcome), nil)
	reaches(t, client.Queue(name), distrikv.QueueStatus{})
	w.stop(t)
}

// With a limit, the transport may have only one connection to each node.
func TestAWorkerFinishesAtTheNodeOfItsWaitingTakeUnlessItsTransportHasALimit(t *testing.T) {
	prefix := ownPrefix(t)
	for _, limit := range []int{0, 1} {
		name := prefix + fmt.Sprint(limit)
		must(client.Queue(name).Add(ctx, nil))
		waits, finishes, release := make(chan string, 10), make(chan string, 10), make(chan struct{})
		handler := func(w http.ResponseWriter, r *http.Request) {
			if r.ContentLength > 0 {
				finishes <- r.Host
			} else if wait, _ := time.ParseDuration(r.URL.Query().Get("wait")); wait > 0 && r.URL.Query().Get("count") == "1" {
				waits <- r.Host
			}
			forward(w, r)
		}
		config := distrikv.Config{Transport: &http.Transport{MaxConnsPerHost: limit}}
		queue := newClient(t, config, newFakeNode(t, handler).URL, newFakeNode(t, handler).URL).Queue(name)
		w := startWorker(t, queue, func(context.Context, *distrikv.Job) error { <-release; return nil }, longHold, distrikv.Concurrency(2))
		waitingAt := receive(t, waits)
		close(release)
		equal(t, receive(t, finishes) == waitingAt, limit == 0)
		w.stop(t)
	}
}
