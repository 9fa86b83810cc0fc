package main

import (
	"time"

	"distrikv"
)

type rangeJSON struct {
	prefixJSON
	Start, End, Delimiter string
	Reverse, Count        bool
	Limit                 int
	WithQueues            bool `json:"with_queues"`
}

func (j *rangeJSON) options() []distrikv.Option {
	return []distrikv.Option{when(j.Start != "", distrikv.Start(j.Start)), when(j.End != "", distrikv.End(j.End)),
		when(j.Delimiter != "", distrikv.Delimiter(j.Delimiter)), when(j.Reverse, distrikv.Reverse()),
		when(j.Limit > 0, distrikv.PageSize(j.Limit))}
}

func (j *rangeJSON) scan() (object, error) {
	if j.Count {
		count, err := client.Count(ctx, j.prefix(), j.options()...)
		return object{"count": count}, err
	}
	items, scan := []object{}, client.Scan(ctx, j.prefix(), j.options()...)
	for scan.Next() {
		items = append(items, entryJSON(scan.Entry()))
	}
	return object{"items": items}, scan.Err()
}

func (j *rangeJSON) deleteAll() (object, error) {
	spared := []string{}
	report := distrikv.OnSparedQueue(func(name string) { spared = append(spared, name) })
	deleted, err := client.DeleteAll(ctx, j.prefix(), append(j.options(), when(j.WithQueues, distrikv.WithQueues()), report)...)
	return object{"deleted": deleted, "spared_queues": spared}, err
}

func entryJSON(entry distrikv.Entry) object {
	if entry.IsPrefix {
		return object{"prefix_b64": []byte(entry.Key)}
	}
	answer := object{"key_b64": []byte(entry.Key), "value_b64": entry.Value, "etag": entry.Version}
	if entry.TTL > 0 {
		answer["ttl_ms"] = entry.TTL.Milliseconds()
	}
	if entry.Lease != "" {
		answer["lease"] = entry.Lease
	}
	return answer
}

func listingJSON(entries []distrikv.Entry, version distrikv.Version) object {
	items := []object{}
	for _, entry := range entries {
		items = append(items, entryJSON(entry))
	}
	return object{"items": items, "etag": version}
}

var events chan object

// nextEvent opens a watch at its first call. Its answer is empty if no event arrives for a moment.
func nextEvent(prefix string) object {
	if events == nil {
		events = make(chan object)
		go follow(prefix)
	}
	select {
	case event := <-events:
		return event
	case <-time.After(500 * time.Millisecond):
		return object{}
	}
}

func follow(prefix string) {
	watch := must(client.Watch(ctx, prefix, distrikv.RetryFor(distrikv.Forever)))
	events <- object{"event": "open"}
	for watch.Next() {
		e := watch.Event()
		events <- object{"event": e.Kind, "key": e.Key, "value": string(e.Value), "version": e.Version, "message": e.Message}
	}
	events <- errorJSON(watch.Err())
}
