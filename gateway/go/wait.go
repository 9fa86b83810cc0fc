package distrikv

import (
	"context"
	"net/http"
	"time"
)

// longestWait limits one request, because proxies often give up after a minute.
const longestWait = 30 * time.Second

// Wait blocks while the key has this version, and then returns the key or ErrNotFound. With the zero Version it waits
// for the key to exist. It lasts through outages until the context ends, unless no node has ever answered this client.
func (c *Client) Wait(ctx context.Context, key string, version Version) (Entry, error) {
	var result Result
	op := OpGet(key)
	err := c.waitFor(ctx, op.toRequest(), version, func(answer *reply) (changed bool, err error) {
		result, err = op.readReply(answer)
		return result.Version != version, err
	})
	return existing(result, err)
}

// WaitPrefix is like [Client.Wait] for a prefix of up to 1,000 keys. It returns them as of one instant, with the version
// to wait with next. With the zero Version it waits for any key to have the prefix.
func (c *Client) WaitPrefix(ctx context.Context, prefix string, version Version) ([]Entry, Version, error) {
	var page pageJSON
	var current Version
	r := request{method: http.MethodGet, path: "/v1/kv", query: "slice=true"}
	r.query.add("prefix", prefix)
	err := c.waitFor(ctx, r, version, func(answer *reply) (changed bool, err error) {
		if current, err = ParseVersion(answer.header("Etag")); err != nil {
			return false, answer.failure()
		}
		page, err = readPage(answer)
		return current != version, err
	})
	if err != nil {
		return nil, version, err
	}
	return toEntries(page.Items), current, nil
}

// waitFor repeats a waiting read until read reports a change.
func (c *Client) waitFor(ctx context.Context, r request, known Version, read func(*reply) (bool, error)) error {
	r.waits = true
	r.setHeader("If-None-Match", known.etag())
	for {
		// A node that holds a request looks like a wrong address, so the first one must be answered at once.
		if c.nodes.hasAnswered.Load() {
			r.wait = longestWait
		}
		changed := false
		err := c.send(ctx, r, func(answer *reply) (err error) {
			changed = false
			if answer.StatusCode != http.StatusNotModified && answer.StatusCode != http.StatusNoContent {
				changed, err = read(answer)
			}
			return err
		})
		if err == nil && changed || err != nil && !c.outlasts(ctx, err) {
			return err
		}
	}
}

// outlasts reports whether a wait or a lock goes on after a failed call.
func (c *Client) outlasts(ctx context.Context, err error) bool {
	return isAny(err, ErrUnavailable) && ctx.Err() == nil && c.nodes.hasAnswered.Load()
}
