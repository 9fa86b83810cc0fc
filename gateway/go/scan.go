package distrikv

import (
	"context"
	"encoding/json"
	"net/http"
	"strconv"
)

// Start limits a range to this key and later ones.
func Start(key string) Option { return boundOption("Start", kindStart, "start", key) }

// End limits a range to the keys before this one.
func End(key string) Option { return boundOption("End", kindEnd, "end", key) }

func boundOption(name string, kind optionKind, parameter, key string) Option {
	return newOption(name, kind, func(o *options) {
		o.query.add(parameter, key)
		o.hasEmptyBound = o.hasEmptyBound || key == ""
	})
}

// Reverse makes a scan descend.
func Reverse() Option { return queryOption("Reverse", kindReverse, "reverse", "true") }

// KeysOnly makes a scan or a watch omit the values.
func KeysOnly() Option { return queryOption("KeysOnly", kindKeysOnly, "keys_only", "true") }

// PageSize sets the entries in each request of a scan: 1 to 1,000, by default 100.
func PageSize(entries int) Option {
	return queryOption("PageSize", kindPageSize, "limit", strconv.Itoa(entries))
}

// Delimiter makes a scan list direct children. Keys that agree up to the next delimiter become one entry with IsPrefix.
func Delimiter(delimiter string) Option {
	return queryOption("Delimiter", kindDelimiter, "delimiter", delimiter)
}

// Everything allows [Client.DeleteAll] an empty [Start] or [End], and an empty prefix without both of them.
// It implies [WithQueues].
func Everything() Option { return newOption("Everything", kindEverything, nil) }

// WithQueues makes [Client.DeleteAll] also delete the job queues in its range.
func WithQueues() Option { return newOption("WithQueues", kindWithQueues, nil) }

// OnSparedQueue makes [Client.DeleteAll] report the name of each job queue that it spares.
func OnSparedQueue(report func(name string)) Option {
	return newOption("OnSparedQueue", kindOnSparedQueue, func(o *options) { o.onSparedQueue = report })
}

// firstCursor is the lowest key. Without a cursor, a change to many keys answers only at its end, which may be after the timeout.
const firstCursor = "00"

// A Scanner reads a range page by page. It needs no closing, and is not safe for concurrent use.
type Scanner struct {
	ctx     context.Context
	client  *Client
	prefix  string
	request request
	page    pageJSON
	isLast  bool
	entry   Entry
	err     error
}

type pageJSON struct {
	Items   []entryJSON `json:"items"`
	Count   *int64      `json:"count"`
	Deleted *int64      `json:"deleted"`
	Spared  []string    `json:"spared_queues"`
	Cursor  string      `json:"cursor"`
}

// Scan returns the records with a prefix, in key order. It is not a snapshot. The client's timeout applies to each page.
// It takes [Start], [End], [Reverse], [KeysOnly], [PageSize], [Delimiter], [FromReplica] and [InSession].
func (c *Client) Scan(ctx context.Context, prefix string, opts ...Option) *Scanner {
	s := c.newScanner(ctx, "Scan", prefix, readKinds|kindReverse|kindKeysOnly|kindPageSize|kindDelimiter, opts)
	if s.err != nil {
		_, refused := c.begin(ctx, scanCall, prefix)
		s.err = refused.end(s.err)
	}
	return s
}

// Count returns the number of keys with a prefix. It takes [Start], [End], [FromReplica] and [InSession].
func (c *Client) Count(ctx context.Context, prefix string, opts ...Option) (int64, error) {
	ctx, whole := c.begin(ctx, "count", prefix)
	s := c.newScanner(ctx, "Count", prefix, readKinds, opts)
	s.request.query.add("count", "true")
	var count int64
	for s.nextPage(ctx) {
		if s.page.Count != nil {
			count += *s.page.Count
		}
	}
	return count, whole.end(s.err)
}

// DeleteAll deletes the keys with a prefix, and returns their number, which omits deletes whose reply was lost.
// It is not atomic: after any error some keys may be gone, so call it again. It spares a job queue, unless the range lies
// within it. It takes [Start], [End], [Everything], [WithQueues] and [OnSparedQueue].
func (c *Client) DeleteAll(ctx context.Context, prefix string, opts ...Option) (int64, error) {
	const kinds = kindEverything | kindWithQueues | kindOnSparedQueue
	ctx, whole := c.begin(ctx, "delete_all", prefix)
	o, err := parseOptions("DeleteAll", rangeKinds|kinds, opts)
	isBounded := prefix != "" || o.has(kindStart) && o.has(kindEnd)
	if err == nil && (!isBounded || o.hasEmptyBound) && !o.has(kindEverything) {
		return 0, whole.end(newError(ErrBadRequest, "an empty prefix, start or end does not limit the delete; give it a value, or confirm with the option Everything"))
	}
	s := c.newScanner(ctx, "DeleteAll", prefix, kinds, opts)
	s.request.method, s.request.effect, s.request.lane.isWrite = http.MethodDelete, idempotent, true
	s.request.query.addIfSet("ack", c.ack(&noOptions))
	if o.has(kindEverything | kindWithQueues) { // the range is checked, so this only adds the queues, and every node knows it
		s.request.query.add("all", "true")
	}
	var deleted int64
	for s.page.Cursor = firstCursor; s.nextPage(ctx); {
		if s.page.Deleted != nil {
			deleted += *s.page.Deleted
		}
		for _, name := range s.page.Spared {
			if o.onSparedQueue != nil {
				o.onSparedQueue(name)
			}
		}
	}
	return deleted, whole.end(s.err)
}

func (c *Client) newScanner(ctx context.Context, call, prefix string, allowed optionKind, opts []Option) *Scanner {
	o, err := parseOptions(call, allowed|rangeKinds, opts)
	r := request{method: http.MethodGet, path: "/v1/kv", query: o.query, lane: c.shards.laneOfScan(prefix)}
	o.applyTo(&r)
	r.query.addIfSet("prefix", prefix)
	r.query.addIfSet("read", o.read)
	return &Scanner{ctx: ctx, client: c, prefix: prefix, request: r, err: err}
}

// Next advances to the next entry. When it returns false, check Err.
func (s *Scanner) Next() bool {
	for len(s.page.Items) == 0 {
		if s.isOver() {
			return false
		}
		ctx, page := s.client.begin(s.ctx, scanCall, s.prefix)
		s.nextPage(ctx)
		s.err = page.end(s.err)
	}
	s.entry, s.page.Items = s.page.Items[0].toEntry(), s.page.Items[1:]
	s.err = s.ctx.Err()
	return s.err == nil
}

// Entry returns the current entry, which the caller may keep.
func (s *Scanner) Entry() Entry { return s.entry }

// Err returns the error that has ended the scan early, or nil.
func (s *Scanner) Err() error { return s.err }

func (s *Scanner) isOver() bool { return s.err != nil || s.isLast }

func (s *Scanner) nextPage(ctx context.Context) bool {
	if s.isOver() {
		return false
	}
	r := s.request
	r.query.addIfSet("cursor", s.page.Cursor)
	s.err = s.client.send(ctx, r, func(answer *reply) (err error) {
		s.page, err = readPage(answer)
		return err
	})
	s.isLast = s.page.Cursor == ""
	return s.err == nil
}

func readPage(r *reply) (page pageJSON, err error) {
	if r.StatusCode != http.StatusOK || json.Unmarshal(r.content, &page) != nil || page.Items == nil && page.Count == nil && page.Deleted == nil {
		return pageJSON{}, r.failure()
	}
	return page, nil
}
