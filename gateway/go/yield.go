package distrikv

// yieldToWoken lets the goroutines in this processor's run queue go first, such as callers that have just been woken.
// runtime.Gosched would join the global queue, and wait there for a time slice of every goroutine that computes.
// Only speed depends on the scheduler's order.
func yieldToWoken() {
	done := make(chan struct{})
	go close(done)
	go func() {}() // the newest goroutine runs next, so this one moves the other to the end of the queue
	<-done
}
