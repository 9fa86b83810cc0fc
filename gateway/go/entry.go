package distrikv

import "time"

// An Entry is a key with its value.
type Entry struct {
	Key     string
	Value   []byte
	Version Version
	// TTL is the time left, or the full TTL of the key's lease. It is zero if the key is permanent.
	TTL time.Duration
	// ContentType is empty if the value has none, or has "application/octet-stream".
	ContentType string
	// Lease is the ID of the key's lease. Only gets report it.
	Lease string
	// IsPrefix marks the common prefix of deeper keys in a scan with Delimiter. Only Key is set then.
	IsPrefix bool
}

// entryJSON is a record in a batch's result, a page or an event. Bytes come either as text or as base64.
type entryJSON struct {
	Key         string  `json:"key"`
	KeyBytes    []byte  `json:"key_b64"`
	Prefix      string  `json:"prefix"`
	PrefixBytes []byte  `json:"prefix_b64"`
	Value       string  `json:"value"`
	ValueBytes  []byte  `json:"value_b64"`
	Version     Version `json:"etag"`
	TTLMs       *int64  `json:"ttl_ms"`
	ContentType string  `json:"content_type"`
	Lease       string  `json:"lease"`
}

func (j *entryJSON) toEntry() Entry {
	if prefix := j.Prefix + string(j.PrefixBytes); prefix != "" {
		return Entry{Key: prefix, IsPrefix: true}
	}
	entry := Entry{Key: j.Key + string(j.KeyBytes), Value: j.ValueBytes, Version: j.Version, Lease: j.Lease}
	if entry.Value == nil {
		entry.Value = []byte(j.Value)
	}
	if j.TTLMs != nil {
		entry.TTL = time.Duration(larger(*j.TTLMs, 1)) * time.Millisecond
	}
	if j.ContentType != "application/octet-stream" { // the reply to a single get cannot tell it from none
		entry.ContentType = j.ContentType
	}
	return entry
}

func toEntries(items []entryJSON) []Entry {
	var entries []Entry
	for i := range items {
		entries = append(entries, items[i].toEntry())
	}
	return entries
}
