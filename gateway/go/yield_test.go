package distrikv

import (
	"runtime"
	"sync/atomic"
	"testing"
)

// It counts, because the scheduler visits the global queue now and then, and the race detector shuffles the order.
func TestAYieldWaitsForWokenGoroutinesButNotForPreemptedOnes(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const yields = 1000
	var hasEnded atomic.Bool
	defer hasEnded.Store(true)
	var preemptedRuns, wokenFirst atomic.Int32
	go func() {
		for !hasEnded.Load() {
			preemptedRuns.Add(1)
			runtime.Gosched() // as a preemption does
		}
	}()
	for i := 0; i < yields; i++ {
		var hasRun atomic.Bool
		go hasRun.Store(true)
		if yieldToWoken(); hasRun.Load() {
			wokenFirst.Add(1)
		}
	}
	if preemptedRuns.Load() > yields/2 || wokenFirst.Load() < yields/2 {
		t.Errorf("in %d yields, a preempted goroutine ran %d times, and a woken one %d", yields, preemptedRuns.Load(), wokenFirst.Load())
	}
}
