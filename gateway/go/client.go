// Package distrikv is the client of distri-kv, a sharded, replicated key-value store.
//
// Create one [Client] with [New], and share it among all goroutines. It retries each call at other nodes, so it
// follows failovers. A write takes effect once, however often it is sent.
//
// Keys are strings, and can hold any bytes. Test errors with [errors.Is] and a [Code], such as [ErrNotFound].
package distrikv

import (
	"context"
	"crypto/tls"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"
)

const (
	defaultTimeout = 10 * time.Second
	// Half the time for which nodes remember an idempotent write, so that no retry comes too late.
	maxTimeout      = 5 * time.Minute
	defaultMaxCalls = 256
)

// Config holds the settings of a client. Printing it hides the token.
type Config struct {
	// Nodes are the URLs of some nodes or of a load balancer, such as "http://127.0.0.2:8080". The client uses no others.
	// By default they come from $DISTRIKV_URL, separated by commas.
	Nodes []string
	// Credentials is the path of a user's credentials file, which has the token and the CA of a secure cluster. The client
	// rereads it after a refusal. Its CA is not used with a Transport, or if TLS has RootCAs.
	// Without Nodes and Token, the default is $DISTRIKV_CREDENTIALS.
	Credentials string
	// Token is a user's token, in place of Credentials. Both need https URLs, except for localhost.
	Token string
	// TLS usually holds the cluster's CA in RootCAs. Nil trusts the system's CAs.
	TLS *tls.Config
	// Timeout limits each call, including its retries: 10 seconds by default, and at most 5 minutes.
	// A transfer may take longer while it progresses. A context's deadline always ends the call.
	Timeout time.Duration
	// MaxCalls is the number of calls that run at once, by default 256. The others queue, and so does a call
	// between its attempts. Waits, watches, renewals and releases do not count.
	MaxCalls int
	// YieldStalledCalls lets a call make way for others while its overdue request stays open, so that more than
	// MaxCalls can be open. It is always on if MaxCalls is not set.
	YieldStalledCalls bool
	// AtMostOnce sends writes without an idempotency key, which saves disk space on the nodes.
	// A write that gets no reply is then not resent, and fails with ErrUnknownOutcome.
	AtMostOnce bool
	// LocalAck makes writes wait only for the primary's disk. A failover may lose them.
	LocalAck bool
	// Transport replaces the client's own, for example to add a proxy or tracing. It excludes TLS.
	// The client then does not check which cluster a node belongs to, and leaves the limits on connections to it.
	// If it panics during a call, that call panics with the same value.
	Transport http.RoundTripper
	// SkipClusterCheck keeps the client from asking for /v1/topology, for a proxy that drops that request.
	// It then cannot recognize a node of another cluster, and guesses which keys share a shard.
	SkipClusterCheck bool
	// DisableStream makes each call a plain HTTP request. By default, small calls share one WebSocket to each node
	// that offers it. Transport and SkipClusterCheck also turn that off.
	DisableStream bool
	// OnCall is called at the end of each call, on the caller's goroutine and with its context, so it delays the caller.
	// Renewals and a worker's requests come from the client's goroutines. If it panics, that is logged, and the call goes on.
	OnCall func(context.Context, CallInfo) `json:"-"`
}

// A Client is safe for concurrent use. Concurrent calls have no defined order.
type Client struct {
	config      Config           // without Nodes and Token, which can change
	credentials *credentialsFile // nil without one
	nodes       *nodeSet
	cluster     knownCluster
	shards      shardMap
	pacer       pacer
	requests    *callQueue // each open one has a connection
	calls       *callQueue // nil unless the caller has set MaxCalls
	retries     *callQueue
	transfers   *callQueue // weighs large bodies
	transports  [poolCount]http.RoundTripper
	spareCalls  sync.Pool
	uploadBytes atomic.Int64 // of all running calls, which share the machine's link
	openWaits   atomic.Int32
	hasQueues   atomic.Bool // a node has served a request of a job queue
	lifetime    context.Context
	stop        context.CancelFunc
}

// New checks the settings and returns a client. It connects at the first call.
func New(config Config) (*Client, error) {
	if len(config.Nodes) == 0 {
		config.Nodes = strings.FieldsFunc(os.Getenv("DISTRIKV_URL"), func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
		if config.Token == "" && config.Credentials == "" {
			config.Credentials = os.Getenv("DISTRIKV_CREDENTIALS")
		}
	}
	if config.Timeout == 0 {
		config.Timeout = defaultTimeout
	}
	limitsCalls := config.MaxCalls != 0
	if !limitsCalls {
		config.MaxCalls, config.YieldStalledCalls = defaultMaxCalls, true
	}
	config.DisableStream = config.DisableStream || config.Transport != nil || config.SkipClusterCheck
	switch {
	case len(config.Nodes) == 0:
		return nil, newError(ErrBadRequest, "a client needs the URL of at least one node; set Config.Nodes or DISTRIKV_URL")
	case config.Token != "" && config.Credentials != "":
		return nil, newError(ErrBadRequest, "set either Token or Credentials, not both")
	case config.Timeout < time.Millisecond || config.Timeout > maxTimeout:
		return nil, newError(ErrBadRequest, "Timeout must be from 1ms to %v, not %v", maxTimeout, config.Timeout)
	case config.MaxCalls < 0:
		return nil, newError(ErrBadRequest, "MaxCalls must not be negative")
	case config.TLS != nil && config.Transport != nil:
		return nil, newError(ErrBadRequest, "set either TLS or Transport, not both")
	}
	c := &Client{config: config, pacer: pacer{debts: map[lane]*debt{}}}
	c.config.TLS, c.config.Nodes, c.config.Token, c.config.Credentials = config.TLS.Clone(), nil, "", ""
	c.createQueues(limitsCalls)
	for p := range c.transports {
		if c.transports[p] = config.Transport; config.Transport == nil {
			c.transports[p] = c.newTransport(pool(p))
		}
	}
	c.lifetime, c.stop = context.WithCancel(context.Background())
	c.nodes = newNodeSet(c.lifetime, c.transports[urgentPool], config.Timeout/attemptsPerTimeout)
	err := c.SetNodes(config.Nodes...)
	if err == nil && config.Credentials != "" {
		c.credentials, err = openCredentials(config.Credentials, c.nodes)
	} else if err == nil {
		err = c.SetToken(config.Token)
	}
	if err != nil {
		return nil, err
	}
	return c, nil
}

// SetNodes replaces the nodes' URLs for all later requests. The client stays in the cluster that it first reached.
func (c *Client) SetNodes(urls ...string) error { return c.nodes.setURLs(urls) }

// SetToken replaces the token for all later requests. Call it when the token is rotated, unless the client has Credentials.
func (c *Client) SetToken(token string) error {
	if c.credentials != nil {
		return newError(ErrBadRequest, "this client takes its token from %s; replace that file", c.credentials.path)
	}
	return c.nodes.setToken(token)
}

// Close ends all waits, watches and renewals, and closes the connections. It always returns nil. A request that is
// already on its way may still get its answer.
// Locks and leases that are still held expire after their TTL.
func (c *Client) Close() error {
	c.stop()
	if c.config.Transport == nil {
		for _, transport := range c.transports {
			transport.(*http.Transport).CloseIdleConnections()
		}
	}
	return nil
}
