package distrikv

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"
	"time"
)

const defaultReconnectTime = 30 * time.Second

// After resumes a watch after the event with this resume token. An empty token means now.
func After(token string) Option {
	return newOption("After", kindAfter, func(o *options) { o.after = token })
}

// Initial begins a watch with the present records, between EventReset and EventSynced. These repeat in place of EventGap.
func Initial() Option { return queryOption("Initial", kindInitial, "initial", "true") }

// Progress makes a watch report a newer resume token about once a second, if only other keys have changed.
func Progress() Option { return newOption("Progress", kindProgress, nil) }

// AlsoPrefixes adds prefixes to a watch, up to 64 in all.
func AlsoPrefixes(prefixes ...string) Option {
	return queryOption("AlsoPrefixes", kindPrefixes, "prefix", prefixes...)
}

// A Watcher reports committed changes, and resumes at another node without loss. Only Close is safe for concurrent use.
type Watcher struct {
	ctx      context.Context
	cancel   context.CancelFunc
	isClosed atomic.Bool
	client   *Client
	prefix   string
	options  *options

	stream    *eventStream // nil between connections
	lostAt    time.Time    // zero while messages arrive
	refusedAt time.Time
	pauses    backoff
	moves     watchMoves

	token         string  // after the last complete group
	wasUnreadable bool    // the event after token
	group         []Event // held until it is complete, or a new connection could put other events into it
	ready         []Event
	event         Event
	err           error
}

// Watch follows the keys with a prefix until the context ends or the watcher is closed. It reports every change that is
// made after it has returned. It takes [After], [Initial], [KeysOnly], [Progress] and [AlsoPrefixes].
// The watcher fails with ErrUnavailable once it has reached no node for 30 seconds, or for [RetryFor].
func (c *Client) Watch(ctx context.Context, prefix string, opts ...Option) (*Watcher, error) {
	o, err := parseOptions("Watch", kindAfter|kindInitial|kindKeysOnly|kindProgress|kindPrefixes|kindRetry, opts)
	if err != nil {
		return nil, named(err, "watch", prefix)
	}
	started := time.Now()
	w := &Watcher{client: c, prefix: prefix, options: o, token: o.after, lostAt: started}
	w.ctx, w.cancel = withEither(ctx, c.lifetime)
	// The first token shows that the watch is active on every shard. Earlier events could not be resumed.
	for w.err == nil && (w.stream == nil || w.token == "") {
		w.ready = nil
		if w.stream != nil && time.Since(started) > larger(w.retryTime(), c.config.Timeout) {
			w.fail(newError(ErrUnavailable, "the watch cannot start, because a shard does not answer"))
		} else {
			w.step()
		}
	}
	if w.err != nil {
		return nil, w.err
	}
	return w, nil
}

// Next waits for the next event. When it returns false, check Err.
func (w *Watcher) Next() bool {
	for w.err == nil && (len(w.ready) == 0 || w.ctx.Err() != nil) {
		w.step()
	}
	if w.err != nil {
		return false
	}
	w.event, w.ready = w.ready[0], w.ready[1:]
	return true
}

// Event returns the current event, which the caller may keep.
func (w *Watcher) Event() Event { return w.event }

// Err returns the error that has ended the watch, such as that of its context. It is nil if Close has ended it.
func (w *Watcher) Err() error {
	if w.isClosed.Load() && w.err == context.Canceled {
		return nil
	}
	return w.err
}

// Close ends the watch, and makes Next return false. It always returns nil.
func (w *Watcher) Close() error {
	w.isClosed.Store(true)
	w.cancel()
	return nil
}

func (w *Watcher) retryTime() time.Duration { return w.options.durationOr(defaultReconnectTime) }

// step connects, or reads one message.
func (w *Watcher) step() {
	var err error
	if w.stream == nil {
		err = w.connect()
	} else {
		err = w.receive()
	}
	if reason := reasonToStop(w.ctx, w.client.lifetime); reason != nil {
		w.fail(reason)
	} else if err != nil {
		w.prepareRetry(err)
	}
}

func (w *Watcher) connect() error {
	r := request{method: http.MethodGet, path: "/v1/watch", query: w.options.query, isStream: true, pool: waitPool}
	r.timeout = smaller(w.client.config.Timeout, larger(w.retryTime()-time.Since(w.lostAt), time.Second))
	r.query.add("prefix", w.prefix)
	r.query.addIfSet("after", w.token)
	return w.client.send(w.ctx, r, func(answer *reply) (err error) {
		w.stream, err = newEventStream(answer)
		return err
	})
}

func (w *Watcher) receive() error {
	m, err := w.stream.next()
	if err != nil || m.name == "error" { // after "error" the stream ends, and the next connection gets the refusal
		return err
	}
	source := w.stream.reply.node.url
	event, err := m.toEvent()
	if err != nil {
		code := ErrUnavailable // the next connection resumes before this event
		if w.wasUnreadable {
			code = ErrInternal
		}
		w.wasUnreadable = true
		return wrapError(code, source.String()+" sent an event that cannot be parsed", err)
	}
	w.lostAt, w.refusedAt, w.pauses = time.Time{}, time.Time{}, backoff{}
	w.take(event, m)
	if m.name == "" && w.moves.shouldLeave(len(strings.Fields(m.unreachable))) {
		return newError(ErrUnavailable, "%v cannot reach %s", source, m.unreachable)
	}
	return nil
}

// take adds a message's event to the group, and delivers the group if it is complete.
func (w *Watcher) take(event Event, m message) {
	if event.Kind == "" && len(w.group) > 0 {
		return
	}
	if event.ResumeToken = m.id; m.id == "" {
		event.ResumeToken = w.token
	}
	hasAdvanced := event.ResumeToken != w.token
	if event.Kind == "" && hasAdvanced && w.options.has(kindProgress) {
		event.Kind = EventProgress
	}
	if event.Kind != "" {
		w.group = append(w.group, event)
	}
	if !event.More {
		w.ready, w.group, w.token = w.group, nil, event.ResumeToken
		w.wasUnreadable = w.wasUnreadable && !hasAdvanced
	}
}

// prepareRetry ends the connection after an error, and also the watch if the error has lasted too long.
func (w *Watcher) prepareRetry(err error) {
	since, limit := &w.lostAt, w.retryTime()
	if !isTransient(err) {
		since, limit = &w.refusedAt, refusalGrace
	}
	if since.IsZero() {
		*since = time.Now()
	}
	if time.Since(*since) > limit || isAny(err, ErrInternal) {
		w.fail(err)
		return
	}
	if w.stream != nil {
		w.client.nodes.avoid(w.stream.reply.node)
	}
	w.disconnect()
	sleep(w.ctx, w.pauses.next())
}

func (w *Watcher) fail(err error) {
	w.err = named(err, "watch", w.prefix)
	w.cancel()
	w.disconnect()
}

func (w *Watcher) disconnect() {
	if w.stream != nil {
		w.stream.reply.close()
	}
	w.stream, w.group = nil, nil
}
