package distrikv

import (
	"log"
	"time"
)

const (
	extendsPerHold = 3
	maxHold        = 24 * time.Hour
)

// jobOptions are the settings of a take or of a worker loop.
type jobOptions struct {
	hold                     time.Duration
	tries, concurrency       int
	firstDelay, longestDelay time.Duration
	timeLimit, gracePeriod   time.Duration
	report                   func(*Job, error)
}

// parseOptions returns the defaults for the options that are not given.
func (q *Queue) parseOptions(call string, allowed optionKind, given []Option) (*jobOptions, error) {
	if q.err != nil {
		return nil, q.err
	}
	o, err := parseOptions(call, allowed, given)
	settings := &jobOptions{hold: 30 * time.Second, tries: 25, concurrency: 1, firstDelay: time.Second, longestDelay: 10 * time.Minute,
		gracePeriod: Forever, report: q.logError}
	for _, apply := range o.ofJobs {
		apply(settings)
	}
	return settings, err
}

func (q *Queue) logError(job *Job, err error) {
	if job == nil {
		log.Printf("distrikv: queue %s: %v", q.name, err)
	} else {
		log.Printf("distrikv: queue %s: job %s, try %d: %v", q.name, job.ID, job.Try, err)
	}
}

func jobOption(name string, kind optionKind, apply func(*jobOptions)) Option {
	return newOption(name, kind, func(o *options) { o.ofJobs = append(o.ofJobs, apply) })
}

// Delay makes an added job due after this time, which is at most 50 years. If it is negative, the job is due at once.
func Delay(delay time.Duration) Option {
	return newOption("Delay", kindDelay, func(o *options) { o.duration = larger(delay, 0) }).
		require(delay <= maxJobDelay, "must be at most 50 years; is it a timestamp instead of a time from now?")
}

// Hold sets how long a taken job is hidden from other workers: 100 ms to 24 hours, by default 30 seconds.
func Hold(hold time.Duration) Option {
	return jobOption("Hold", kindHold, func(o *jobOptions) { o.hold = hold }).
		require(hold >= 100*time.Millisecond && hold <= maxHold, "must be from 100ms to 24h, not "+hold.String())
}

// Tries sets how often a job is taken before it is set aside: 1 to 1,000,000, by default 25.
func Tries(tries int) Option {
	return jobOption("Tries", kindTries, func(o *jobOptions) { o.tries = tries }).
		require(tries >= 1 && tries <= 1_000_000, "must be from 1 to 1000000")
}

// Concurrency sets how many handlers [Queue.Work] runs at once: 1 to 10,000, by default 1.
func Concurrency(handlers int) Option {
	return jobOption("Concurrency", kindConcurrency, func(o *jobOptions) { o.concurrency = handlers }).
		require(handlers >= 1 && handlers <= 10_000, "must be from 1 to 10000")
}

// RetryDelay sets how long a job waits after its handler has failed. The delay doubles with each try, by default from
// 1 second up to 10 minutes. Each is shortened at random by up to a quarter.
func RetryDelay(first, longest time.Duration) Option {
	return jobOption("RetryDelay", kindRetryDelay, func(o *jobOptions) { o.firstDelay, o.longestDelay = first, longest }).
		require(first >= 0 && first <= longest && longest <= maxJobDelay, "needs 0 <= first <= longest <= 50 years")
}

// TimeLimit ends a handler's context after this time. The try has then failed with ErrTimeLimitExceeded, whatever the
// handler returns. If it has not returned 5 seconds later, [Queue.Work] stops, and returns ErrHandlerStuck.
// The default, zero, means no limit.
func TimeLimit(limit time.Duration) Option {
	return jobOption("TimeLimit", kindTimeLimit, func(o *jobOptions) { o.timeLimit = limit }).require(limit >= 0, "must not be negative")
}

// GracePeriod ends the handlers' contexts this long after [Queue.Work] was told to stop. Their jobs go back, and the try is
// not counted. Work waits at most 5 more seconds for those handlers. The default is [Forever].
func GracePeriod(period time.Duration) Option {
	return jobOption("GracePeriod", kindGracePeriod, func(o *jobOptions) { o.gracePeriod = period }).require(period >= 0, "must not be negative")
}

// OnError receives the errors that do not end [Queue.Work], which otherwise go to the standard logger.
// The job is nil for an outage, which is reported once. Its end always goes to the standard logger.
// The function may be called concurrently.
func OnError(report func(job *Job, err error)) Option {
	return jobOption("OnError", kindOnError, func(o *jobOptions) { o.report = report }).require(report != nil, "needs a function")
}

// growingDelay returns the delay after this many failures, as [RetryDelay] describes it.
func growingDelay(first, longest time.Duration, failures int) time.Duration {
	delay := first
	for i := 1; i < failures && delay > 0 && delay < longest; i++ {
		delay = smaller(2*delay, longest)
	}
	return delay - time.Duration(random()%uint64(delay/4+1))
}
