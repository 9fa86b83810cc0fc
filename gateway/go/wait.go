package distrikv

import (
	"context"
	"net/http"
	"time"
)

// How long one request waits. Behind a TCP balancer a probe may reach another node, so only the reply shows that this
// one is alive. Each request for a prefix makes the node read it.
const keySlice, prefixSlice = 2 * time.Second, 5 * time.Second

// Each open wait lengthens the slices by this much, so that thousands of idle waits do not load the nodes.
const slicePerWait = 10 * time.Millisecond

func (c *Client) stretched(slice time.Duration) time.Duration {
	return smaller(longestWait, slice+slicePerWait*time.Duration(c.openWaits.Load()-1))
}

// Wait blocks while the key has this version, and then returns the key or ErrNotFound. With the zero Version it waits
// for the key to exist. It lasts through outages until the context ends, unless no node has ever answered this client.
func (c *Client) Wait(ctx context.Context, key string, version Version) (Entry, error) {
	ctx, s := c.begin(ctx, waitCall, key)
	entry, err := c.wait(ctx, key, version)
	return entry, s.end(err)
}

func (c *Client) wait(ctx context.Context, key string, version Version) (Entry, error) {
	var result Result
	op := OpGet(key)
	for {
		err := c.waitFor(ctx, c.toRequest(&op), keySlice, version, func(answer *reply) (changed bool, err error) {
			result, err = op.readReply(answer)
			return result.Version != version, err
		})
		if err == errPathChanges {
			result, err = c.doInBatch(ctx, op, &options{pool: waitPool})
		}
		if err == nil && result.Version != version || err != nil && !c.outlasts(ctx, err) {
			return existing(result, err)
		}
		sleep(ctx, pollInterval)
	}
}

// WaitPrefix is like [Client.Wait] for a prefix of up to 1,000 keys. It returns them as of one instant, with the version
// to wait with next. With the zero Version it waits for any key to have the prefix.
func (c *Client) WaitPrefix(ctx context.Context, prefix string, version Version) ([]Entry, Version, error) {
	ctx, s := c.begin(ctx, waitCall, prefix)
	var page pageJSON
	var current Version
	r := request{method: http.MethodGet, path: "/v1/kv", query: "slice=true"}
	r.query.add("prefix", prefix)
	err := c.waitFor(ctx, r, prefixSlice, version, func(answer *reply) (changed bool, err error) {
		if current, err = ParseVersion(answer.header("Etag")); err != nil {
			return false, answer.failure()
		}
		page, err = readPage(answer)
		return current != version, err
	})
	if err = s.end(err); err != nil {
		return nil, version, err
	}
	return toEntries(page.Items), current, nil
}

// waitFor repeats a waiting read until read reports a change.
func (c *Client) waitFor(ctx context.Context, r request, slice time.Duration, known Version, read func(*reply) (bool, error)) error {
	c.openWaits.Add(1)
	defer c.openWaits.Add(-1)
	r.waits, r.pool = true, waitPool
	r.setHeader("If-None-Match", known.etag())
	for {
		// A node that holds a request looks like a wrong address, so the first one must be answered at once.
		if c.nodes.hasAnswered.Load() {
			r.wait = c.stretched(slice)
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
