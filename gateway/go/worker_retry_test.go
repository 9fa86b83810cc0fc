package distrikv

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"time"
)

type healthyNodes struct{}

func (healthyNodes) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
}

func clientOfHealthyNodes(t *testing.T) *Client {
	c, err := New(Config{Nodes: []string{"http://a"}, Transport: healthyNodes{}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// A waiting take is overdue later than a finish that was sent to the same frozen node.
func TestAStepThatIsOverdueJustAfterAnOutageIsPartOfIt(t *testing.T) {
	reports, ctx := make(chan error, 3), context.Background()
	w := &worker{queue: clientOfHealthyNodes(t).Queue("q"), lasting: ctx, caller: ctx, stopping: ctx,
		jobOptions: &jobOptions{report: func(_ *Job, err error) { reports <- err }}}
	outage := func() {
		_ = w.retry(ctx, "finish", func(r round) error {
			r.overdue.Reset(0)
			if err := <-reports; !errors.Is(err, ErrUnavailable) {
				t.Errorf("the report is %v", err)
			}
			return nil
		})
	}
	_ = w.retry(ctx, "take", func(r round) error {
		r.overdue.Stop()
		outage()
		r.overdue.Reset(0)
		time.Sleep(100 * time.Millisecond) // lets a wrong report show
		return nil
	})
	if len(reports) > 0 {
		t.Fatalf("a second report: %v", <-reports)
	}
	outage() // a step that begins afterwards reports the next one
}

// Another request's probe counts only until the next one begins.
func TestAWaitingTakeLooksAtItsNodeMoreOftenThanThatIsProbed(t *testing.T) {
	client := clientOfHealthyNodes(t)
	take := &call{request: request{waits: true, wait: time.Hour, leavesSilent: true}, client: client, startedAt: time.Now(),
		patience: client.config.Timeout / attemptsPerTimeout, latest: &attempt{reply: reply{node: client.nodes.all[0]}}}
	if next := take.onTimer(context.Background()); next <= 0 || next > probeInterval/2 {
		t.Errorf("it looks again after %v", next)
	}
}
