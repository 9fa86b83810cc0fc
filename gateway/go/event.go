package distrikv

import (
	"encoding/json"
	"errors"
)

// An EventKind says what an [Event] reports.
type EventKind string

// The kinds of events.
const (
	EventPut      EventKind = "put"      // a key was written
	EventDelete   EventKind = "delete"   // a key was deleted, or has expired
	EventGap      EventKind = "gap"      // changes were skipped: read the keys again
	EventReset    EventKind = "reset"    // with Initial: empty your copy, because all records follow
	EventSynced   EventKind = "synced"   // with Initial: your copy is complete
	EventProgress EventKind = "progress" // with Progress: only the resume token has changed
)

// An Event is one report of a watch.
type Event struct {
	Kind EventKind
	// Entry is the record of a put. A delete has its Key and Version.
	Entry
	// Expired is true if a key was deleted because its TTL or lease ended.
	Expired bool
	// More is true if the next event belongs to the same group. A transaction may be incomplete until then.
	More bool
	// ResumeToken continues after this event, with the option After.
	ResumeToken string
	// Shard and Message describe a gap.
	Shard, Message string
}

// toEvent leaves Kind empty for a message that the caller does not see.
func (m message) toEvent() (Event, error) {
	switch kind := EventKind(m.name); kind {
	case EventPut, EventDelete, EventGap:
		var j struct {
			entryJSON
			Expired, More  bool
			Shard, Message string
		}
		err := json.Unmarshal([]byte(m.data), &j)
		event := Event{Kind: kind, Entry: j.toEntry(), Expired: j.Expired, More: j.More, Shard: j.Shard, Message: j.Message}
		if err == nil && kind != EventGap && event.Key == "" {
			err = errors.New("it has no key")
		}
		return event, err
	case EventReset, EventSynced:
		return Event{Kind: kind}, nil
	}
	if m.name == "" && m.data != "" {
		return Event{}, errors.New("it has no name")
	}
	return Event{}, nil
}
