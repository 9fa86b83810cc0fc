package distrikv

import (
	"context"
	"net/http"
	"strings"
	"time"
)

// A proxy that decodes a path also cleans it: nginx turns the key "a//b" into "a/b", and "a/../b" into "b".
// Behind such a proxy, these keys travel in batches. A batch cannot wait, so waits and locks poll.
const pollInterval = 500 * time.Millisecond

// errPathChanges ends a call before its request is sent. The caller then uses a batch.
var errPathChanges error = newError(ErrBadRequest, "a proxy would change this key in the request's path")

// isFragile reports whether cleaning the path could change the key.
func isFragile(key string) bool {
	for hasMore := key != ""; hasMore; {
		var segment string
		if segment, key, hasMore = strings.Cut(key, "/"); segment == "" || segment == "." || segment == ".." {
			return true
		}
	}
	return false
}

// checkPaths returns nil if paths reach the node unchanged. It finds out once, with a request that every node refuses.
// Only if the slash was decoded does the node see a touch, and go on to name the unknown parameter.
func (n *node) checkPaths(ctx context.Context, transport http.RoundTripper, token string) error {
	if known := n.pathCheck.Load(); known != nil {
		return *known
	}
	const marker = "path_check"
	r := request{method: http.MethodPost, path: "/v1/kv/k/touch", escapedPath: "/v1/kv/k%2Ftouch", query: marker + "=1"}
	a := sendOnce(ctx, transport, n, &r, token)
	if a.err != nil {
		return a.err
	}
	refusal, result := a.reportedError(), errPathChanges
	if refusal.Code == ErrBadRequest { // anything else proves nothing, and a batch is always safe
		if !strings.Contains(refusal.Message, marker) {
			result = nil
		}
		n.pathCheck.Store(&result)
	}
	return result
}
