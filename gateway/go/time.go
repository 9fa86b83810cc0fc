package distrikv

import (
	"context"
	"hash/maphash"
	"strconv"
	"time"
)

const (
	firstPause   = 4 * time.Millisecond
	longestPause = 128 * time.Millisecond
)

// random does not use math/rand, whose global sequence belongs to the application.
func random() uint64 { return new(maphash.Hash).Sum64() }

// A backoff chooses random pauses between attempts. Their limit doubles.
type backoff struct{ limit time.Duration }

func (b *backoff) next() time.Duration {
	b.limit = smaller(larger(2*b.limit, firstPause), longestPause)
	return time.Duration(random() % uint64(b.limit))
}

// sleep returns false if the context ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	await(ctx, ctx, nil, d)
	return ctx.Err() == nil
}

// await returns true if the event comes within the limit, and before either context ends.
func await(ctx, other context.Context, event <-chan struct{}, limit time.Duration) bool {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-event:
		return true
	case <-timer.C:
	case <-ctx.Done():
	case <-other.Done():
	}
	return false
}

// resetTimer also drops a tick that has not been received.
func resetTimer(timer *time.Timer, d time.Duration) {
	timer.Stop()
	select {
	case <-timer.C:
	default:
	}
	timer.Reset(d)
}

// age errs on the long side: the monotonic clock may stop while the machine sleeps, and the wall clock may be set back.
func age(t time.Time) time.Duration { return larger(time.Since(t), time.Since(t.Round(0))) }

// durationText rounds up to milliseconds.
func durationText(d time.Duration) string { return strconv.FormatInt(ceilMs(d), 10) + "ms" }

func ceilMs(d time.Duration) int64 {
	ms := d.Milliseconds()
	if d%time.Millisecond > 0 {
		ms++
	}
	return ms
}

// withEither returns a child of ctx that also ends with other.
func withEither(ctx, other context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go cancelWith(ctx, other, cancel)
	return ctx, cancel
}

func cancelWith(ctx, other context.Context, cancel context.CancelFunc) {
	select {
	case <-other.Done():
		cancel()
	case <-ctx.Done():
	}
}
