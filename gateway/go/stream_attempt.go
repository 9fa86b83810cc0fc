package distrikv

import (
	"context"
	"net/http"
	"time"
)

// tryStream returns false if the attempt must be a plain request. So must a call that streams keep returning.
func (c *call) tryStream(ctx context.Context, a *attempt, now time.Time) bool {
	if c.onStream.ops == nil || c.resends > maxRestarts || a.node.isUnicode {
		return false
	}
	a.answers, a.deadline = c.answers, now.Add(larger(c.timeout-now.Sub(c.startedAt), c.minReplyTime()))
	if deadline, ok := ctx.Deadline(); ok && deadline.Before(a.deadline) {
		a.deadline = deadline
	}
	return c.client.sendOnStream(ctx, a, &c.request, c.attempts > 1)
}

// takeFromStream decodes the reply. If the call has not run and may go again at once, it does that, and returns true.
func (c *call) takeFromStream(ctx context.Context, a *attempt) (isResent bool) {
	if a.err == nil {
		c.decode(a)
	}
	if a.err != errResend || reasonToStop(ctx, c.client.lifetime) != nil {
		return false
	}
	again := &attempt{reply: reply{node: a.node, sentAt: a.sentAt}, token: a.token, answersBefore: a.answersBefore, permit: a.permit}
	if c.latest == a {
		c.latest = again
	}
	c.forget(a)
	c.resends++
	c.launch(ctx, again, time.Now())
	return true
}

func (c *call) decode(a *attempt) {
	var isValid bool
	a.decoded, isValid = decodeReply(a.content, c.onStream.ops, c.session)
	switch code := a.decoded.refusalCode; {
	case !isValid:
		a.err = errBadMessage
		a.stream.retire()
	case code == wireTooLarge:
		a.err, a.isUnsent, c.resends = errResend, true, larger(c.resends, maxRestarts)
	case code == wireRepeat: // it has arrived after its deadline, as far as the client knew the node's clock
		a.err, a.isUnsent = errResend, true
	case a.status() == http.StatusUnauthorized: // the node is closing it, and the next write would be in doubt
		a.stream.retire()
	}
}

func (a *attempt) suspectStream() {
	if a.stream != nil {
		a.stream.suspect()
	}
}
