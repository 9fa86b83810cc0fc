package distrikv

import (
	"math"
	"strconv"
	"time"
	"unicode/utf8"
)

// Forever is a duration without an end, for [TTL], [RetryFor], [TimeLimit] and [GracePeriod].
const Forever time.Duration = math.MaxInt64

// An Option changes one call or operation. One that does not apply there, or that conflicts with another, causes
// ErrBadRequest: ignoring it could make a write unconditional or permanent. The zero Option does nothing.
type Option struct {
	name    string
	kind    optionKind
	problem string // why its argument is invalid
	apply   func(*options)
}

// An optionKind is a set of bits. A call takes one option of each kind.
type optionKind uint64

const (
	kindCondition optionKind = 1 << iota
	kindTTL
	kindLease
	kindContentType
	kindMin
	kindMax
	kindReplica
	kindSession
	kindIdempotency
	kindStart
	kindEnd
	kindReverse
	kindKeysOnly
	kindPageSize
	kindDelimiter
	kindEverything
	kindWithQueues
	kindOnSparedQueue
	kindAfter
	kindInitial
	kindProgress
	kindPrefixes
	kindRetry
	kindLockValue
	kindDelay
	kindHold
	kindTries
	kindConcurrency
	kindRetryDelay
	kindOnError
	kindTimeLimit
	kindGracePeriod

	readKinds  = kindReplica | kindSession
	writeKinds = kindIdempotency | kindSession
	rangeKinds = kindStart | kindEnd
	takeKinds  = kindHold | kindTries
	workKinds  = takeKinds | kindConcurrency | kindRetryDelay | kindOnError | kindTimeLimit | kindGracePeriod
)

// options holds most values as the HTTP API takes them.
type options struct {
	given                   optionKind
	ifMatch, ifNoneMatch    string
	ifValue                 *string
	ttl, lease, contentType string
	min, max                string
	read, idempotencyKey    string
	session                 *Session
	query                   query // of a scan or a watch
	hasEmptyBound           bool
	onSparedQueue           func(string)
	after, lockValue        string
	duration                time.Duration // of TTL, RetryFor or Delay
	ofJobs                  []func(*jobOptions)

	// Only the client's own calls set these.
	pool      pool
	timeout   time.Duration
	isForLock bool // the write is idempotent and committed, whatever the client's settings are
}

// noOptions is shared, and never changes.
var noOptions options

func parseOptions(call string, allowed optionKind, given []Option) (*options, error) {
	if len(given) == 0 {
		return &noOptions, nil
	}
	o := &options{}
	for _, option := range given {
		switch {
		case option.kind&^allowed != 0:
			return o, newError(ErrBadRequest, "%s does not take the option %s", call, option.name)
		case o.has(option.kind):
			return o, newError(ErrBadRequest, "the option %s conflicts with an earlier one", option.name)
		case option.problem != "":
			return o, newError(ErrBadRequest, "%s %s", option.name, option.problem)
		case option.apply != nil:
			option.apply(o)
		}
		o.given |= option.kind
	}
	return o, nil
}

func (o *options) has(kind optionKind) bool { return o.given&kind != 0 }

func (o *options) applyTo(r *request) {
	r.session, r.pool, r.timeout = o.session, o.pool, o.timeout
	r.lane.fromReplica = o.read != "" && !r.lane.isWrite
}

func (o *options) durationOr(fallback time.Duration) time.Duration {
	if o.has(kindTTL | kindRetry) {
		return o.duration
	}
	return fallback
}

func newOption(name string, kind optionKind, apply func(*options)) Option {
	return Option{name: name, kind: kind, apply: apply}
}

func queryOption(name string, kind optionKind, parameter string, values ...string) Option {
	return newOption(name, kind, func(o *options) {
		for _, value := range values {
			o.query.add(parameter, value)
		}
	})
}

func (o Option) require(isValid bool, problem string) Option {
	if !isValid {
		o.problem = problem
	}
	return o
}

// IfVersion is the condition that the key has this version. The zero Version means that it is missing.
func IfVersion(version Version) Option {
	if version.IsZero() {
		return IfMissing()
	}
	return newOption("IfVersion", kindCondition, func(o *options) { o.ifMatch = version.etag() })
}

// IfValue is the condition that the key exists with exactly this value.
func IfValue(value []byte) Option {
	text := string(value)
	return newOption("IfValue", kindCondition, func(o *options) { o.ifValue = &text })
}

// IfExists is the condition that the key exists.
func IfExists() Option {
	return newOption("IfExists", kindCondition, func(o *options) { o.ifMatch = "*" })
}

// IfMissing is the condition that the key does not exist.
func IfMissing() Option {
	return newOption("IfMissing", kindCondition, func(o *options) { o.ifNoneMatch = "*" })
}

// TTL sets the time to live of a key, of a new counter, or of a lock's lease. [Forever] removes a key's expiry.
func TTL(ttl time.Duration) Option {
	text := "forever"
	if ttl != Forever {
		text = durationText(ttl)
	}
	return newOption("TTL", kindTTL, func(o *options) { o.ttl, o.duration = text, ttl }).
		require(ttl >= time.Millisecond, "must be at least 1ms, not "+ttl.String())
}

// KeepTTL makes a put preserve the key's expiry or lease. By default the key becomes permanent.
func KeepTTL() Option {
	return newOption("KeepTTL", kindTTL|kindLease, func(o *options) { o.ttl = "keep" })
}

// WithLease makes a put or touch attach the key to the lease with this ID.
func WithLease(id string) Option {
	return newOption("WithLease", kindTTL|kindLease, func(o *options) { o.lease = id }).require(id != "", "needs an ID")
}

// ContentType makes a put store a media type with the value.
func ContentType(mediaType string) Option {
	return newOption("ContentType", kindContentType, func(o *options) { o.contentType = mediaType }).
		require(utf8.ValidString(mediaType) && !hasControlBytes(mediaType), "must be printable text")
}

// Min fails an increment with ErrConditionFailed if the sum would be lower.
func Min(bound int64) Option {
	return newOption("Min", kindMin, func(o *options) { o.min = strconv.FormatInt(bound, 10) })
}

// Max fails an increment with ErrConditionFailed if the sum would be higher.
func Max(bound int64) Option {
	return newOption("Max", kindMax, func(o *options) { o.max = strconv.FormatInt(bound, 10) })
}

// FromReplica lets any replica answer a read, possibly with stale data.
func FromReplica() Option {
	return newOption("FromReplica", kindReplica, func(o *options) { o.read = "replica" })
}

// InSession makes a read, write, batch, scan or transaction part of the session.
func InSession(session *Session) Option {
	return newOption("InSession", kindSession, func(o *options) { o.session = session })
}

// IdempotencyKey makes a write or batch take effect once across calls and processes, for ten minutes.
// By default each call has a random key.
func IdempotencyKey(key string) Option {
	return newOption("IdempotencyKey", kindIdempotency, func(o *options) { o.idempotencyKey = key }).
		require(key != "" && isPrintableASCII(key), "must be printable ASCII, and not empty")
}

// RetryFor sets how long a transaction reruns after conflicts, or how long a watch tries to reconnect.
func RetryFor(limit time.Duration) Option {
	return newOption("RetryFor", kindRetry, func(o *options) { o.duration = limit })
}
