package distrikv

import (
	"io"
	"testing"
)

func TestRunningOutOfTimeIsHarmlessOnlyAfterTheHandlerHasSettledItsJob(t *testing.T) {
	timeLimit := newError(ErrTimeLimitExceeded, "too slow")
	for _, c := range []struct {
		state   jobState
		failure error
		want    tryOutcome
	}{
		{jobHeld, nil, trySucceeded},
		{jobHeld, timeLimit, tryFailed},
		{jobHeld, errGraceEnded, tryFailed},
		{jobSettled, timeLimit, tryOverran},
		{jobSettled, errGraceEnded, tryOverran},
		{jobSettled, io.EOF, tryReleased},
		{jobLost, nil, tryReleased},
		{jobLost, timeLimit, tryReleased},
	} {
		if got := outcomeOf(c.state, c.failure); got != c.want {
			t.Errorf("in the state %d after %v: got the outcome %d, want %d", c.state, c.failure, got, c.want)
		}
	}
}
