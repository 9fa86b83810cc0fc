package distrikv

import "time"

// newCall reuses a call if it can, which saves an ordinary one most of its allocations.
func (c *Client) newCall(r *request) *call {
	one, isSpare := c.spareCalls.Get().(*call)
	if !isSpare {
		one = &call{answers: make(chan *attempt, 1), timer: time.NewTimer(Forever)}
		one.timer.Stop()
	}
	if one.request, one.client = *r, c; r.onStream.ops == nil {
		one.makePlain()
	}
	return one
}

// recycle must be the last use of the call.
func (c *call) recycle() {
	if client := c.client; c.isReusable {
		*c = call{answers: c.answers, timer: c.timer, open: c.open, first: attempt{buffer: c.first.buffer}}
		client.spareCalls.Put(c)
	}
}
