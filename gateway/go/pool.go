package distrikv

import (
	"context"
	"net"
	"net/http"
	"time"
)

// A pool is a class of requests with its own connections and dials, so that the others cannot delay it.
type pool int

const (
	callPool   pool = iota // only these wait for a turn
	waitPool               // waits and watches
	urgentPool             // renewals, releases and probes
	poolCount
)

const (
	idleTimeout = 90 * time.Second
	// Beyond MaxCalls: the reserve for lanes that have few requests open.
	spareConnections = 64
	// Waits that began together are also repeated together, and should find their connections again.
	maxIdleConnections = 1024
)

func (c *Client) newTransport(p pool) *http.Transport {
	dial := func(ctx context.Context, _, address string) (net.Conn, error) { return c.dial(ctx, p, address) }
	transport := &http.Transport{
		DialContext:         dial,
		DialTLSContext:      dial,
		MaxIdleConnsPerHost: larger(c.config.MaxCalls, maxIdleConnections),
		IdleConnTimeout:     idleTimeout,
		DisableCompression:  true,
	}
	if p == callPool {
		transport.MaxConnsPerHost = c.config.MaxCalls + spareConnections
	}
	return transport
}
