package distrikv

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// A proxy that decodes a path also cleans it: nginx turns the key "a//b" into "a/b", and "a/../b" into "b".
// Behind such a proxy, these keys travel in batches. A batch cannot wait, so waits and locks poll.
const pollInterval = 500 * time.Millisecond

// errPathChanges ends a call before its request is sent. The caller then uses a batch.
var errPathChanges error = newError(ErrBadRequest, "a proxy would change this key in the request's path")

// A fragility says how cleaning a path could change its key. Zero means that it cannot.
type fragility int

const fragileEnd, fragileInside fragility = 1, 2 // nginx keeps a final slash

func fragilityOf(key string) fragility {
	hasDots := strings.Contains(key, ".") && (strings.Contains("/"+key+"/", "/./") || strings.Contains("/"+key+"/", "/../"))
	if hasDots || strings.HasPrefix(key, "/") || strings.Contains(key, "//") {
		return fragileInside
	} else if strings.HasSuffix(key, "/") {
		return fragileEnd
	}
	return 0
}

func (r *request) setKeyPath(typ *opType, key string) {
	const route = "/v1/kv/"
	r.method, r.path = typ.method, route+key+typ.suffix
	if escaped := url.PathEscape(key); escaped != key {
		r.escapedPath = route + escaped + typ.suffix
	}
}

// checkPath returns nil if paths like the request's reach the node unchanged. It finds out once, with a get of a key
// that is too long: the refusal has the length that has arrived. Some proxies allow only gets, or only the key's prefix.
func (n *node) checkPath(ctx context.Context, transport http.RoundTripper, r *request, token string) error {
	if known := n.pathChecks[r.fragility].Load(); known != nil {
		return *known
	} else if r.skipsPathCheck {
		return errPathChanges
	}
	const maxKeyBytes = 480
	key := r.key + strings.Repeat("x", maxKeyBytes+1) + [...]string{fragileEnd: "/", fragileInside: "//./"}[r.fragility]
	probe, result := request{}, errPathChanges
	probe.setKeyPath(getOp, key)
	a := sendOnce(ctx, transport, n, &probe, token)
	if a.err != nil {
		return a.err
	} else if a.StatusCode >= http.StatusInternalServerError || a.StatusCode == http.StatusTooManyRequests {
		return fmt.Errorf("HTTP status %d", a.StatusCode)
	}
	if refusal := a.reportedError(); refusal.Code == ErrTooLarge { // anything else proves nothing, and a batch is always safe
		if strings.Contains(refusal.Message, fmt.Sprintf(" %d bytes", len(key))) {
			result = nil
		}
		n.pathChecks[r.fragility].Store(&result)
	}
	return result
}
