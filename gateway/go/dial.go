package distrikv

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"time"
)

const topologyPath, healthPath = "/v1/topology", "/healthz"

// After this time, later calls do not count on a connection that is being opened. It may lead to a frozen node.
const slowHandshake = 250 * time.Millisecond

// Not the error of a context, which would look like the caller's.
var errDialTimeout = errors.New("the connection timed out")

// withValuesOf is a context that has the values of another, such as its httptrace hooks.
type withValuesOf struct {
	context.Context
	other context.Context
}

func (w withValuesOf) Value(key any) any { return w.other.Value(key) }

// dial opens a connection for the client's own transport. Once begun, it outlives its request, and serves a later one.
// Otherwise callers whose deadline is shorter than a handshake would begin many, and finish none.
func (c *Client) dial(ofRequest context.Context, p pool, address string) (net.Conn, error) {
	a := ofRequest.Value(attemptKey{}).(*attempt)
	if p == callPool {
		if conn := a.node.spare.Swap(nil); conn != nil {
			return *conn, nil
		}
	}
	ctx, cancel := c.dialContext(ofRequest)
	defer cancel()
	conn, err := a.node.dials[p].run(ctx, a.ctx.Done(), func() (net.Conn, error) {
		if a.node.url.Scheme == "https" {
			c.refreshShards()
		}
		return c.connect(ctx, a.node, address, &reply{node: a.node})
	})
	return conn, asDialError(err)
}

// dialContext has half of the timeout, which leaves time for another node, even to a write that cannot be resent.
func (c *Client) dialContext(values context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(withValuesOf{c.lifetime, values}, c.config.Timeout/2)
}

func asDialError(err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return errDialTimeout
	}
	return err
}

// leaveSpare gives a checked connection to the next dial for calls, if that comes soon.
func (n *node) leaveSpare(conn net.Conn) {
	if !n.spare.CompareAndSwap(nil, &conn) {
		rawOf(conn).Close()
		return
	}
	time.AfterFunc(slowDial, func() {
		if n.spare.CompareAndSwap(&conn, nil) {
			rawOf(conn).Close()
		}
	})
}

// redial replaces a connection that a write has reset. Otherwise, on a slow link, the next write would lose its time to
// a dial, and reset that connection too. net/http dials only for a request, so this one ends as its dial begins.
// If a connection is idle, the request is sent there. A proxy may hang up at its path, so it tries no second one.
func (c *Client) redial(n *node) {
	ctx, cancel := context.WithTimeout(c.lifetime, c.nodes.probeTimeout)
	defer cancel()
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{ConnectStart: func(_, _ string) { cancel() }})
	sendOnce(ctx, c.transports[callPool], n, &request{method: http.MethodGet, path: healthPath, pool: urgentPool, isNeverResent: true}, "")
}

// connect checks the node before any request can use the connection, because another cluster may have taken over the
// address. With TLS, the certificate does that. Otherwise answer gets the topology.
func (c *Client) connect(ctx context.Context, n *node, address string, answer *reply) (net.Conn, error) {
	raw, err := n.silentAt.dial(ctx, address)
	if err != nil {
		return nil, err
	}
	overdue := time.AfterFunc(slowHandshake, func() { n.silentAt.add(raw) })
	conn := raw
	if n.url.Scheme == "https" {
		conn, err = c.startTLS(ctx, raw, address)
	} else if !c.config.SkipClusterCheck {
		err = c.identify(ctx, raw, answer)
	}
	if overdue.Stop(); err != nil {
		n.silentAt.add(raw)
		raw.Close()
		return nil, err
	}
	n.silentAt.remove(raw.RemoteAddr().String())
	if answer.Response != nil && answer.Close { // a proxy that takes one request per connection
		raw.Close()
		return n.silentAt.dial(ctx, address)
	}
	return conn, nil
}

func (c *Client) startTLS(ctx context.Context, raw net.Conn, address string) (net.Conn, error) {
	config := c.config.TLS.Clone()
	if config == nil {
		config = &tls.Config{}
	}
	if config.ServerName == "" {
		config.ServerName, _, _ = net.SplitHostPort(address)
	}
	offered := config.NextProtos
	config.NextProtos = nil
	for _, protocol := range offered {
		if protocol != "h2" { // net/http adds it to a config that it has used
			config.NextProtos = append(config.NextProtos, protocol)
		}
	}
	if c.credentials != nil && config.RootCAs == nil {
		config.RootCAs = c.credentials.currentRoots()
	}
	conn := tls.Client(raw, config)
	err := conn.HandshakeContext(ctx)
	if c.credentials != nil {
		err = c.credentials.onFailedHandshake(err)
	}
	return conn, err
}

// identify reads the topology into answer, and checks its cluster.
func (c *Client) identify(ctx context.Context, conn net.Conn, answer *reply) error {
	if err := during(ctx, conn, func() error { return askForTopology(conn, c.nodes.tokenFor(answer.node), answer) }); err != nil {
		return fmt.Errorf("cannot identify the node's cluster: GET %s: %w; if a proxy drops this route, set SkipClusterCheck", topologyPath, err)
	}
	if err := c.checkCluster(answer); err != nil {
		return err
	}
	c.shards.learn(answer.content)
	return nil
}

// during runs an exchange on the connection, and ends it with the context.
func during(ctx context.Context, conn net.Conn, exchange func() error) error {
	done := make(chan error, 1)
	go func() { done <- exchange() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		_ = conn.SetDeadline(time.Now())
		<-done
		return errDialTimeout
	}
}

func askForTopology(conn net.Conn, token string, answer *reply) (err error) {
	r := request{method: http.MethodGet, path: topologyPath}
	out := r.toHTTP(answer.node, token, 0)
	if err = out.Write(conn); err != nil {
		return err
	}
	if answer.Response, err = readResponse(bufio.NewReader(io.LimitReader(conn, maxReplyBytes)), &out); err != nil {
		return err
	}
	return answer.readContent(answer.Body)
}

// readResponse skips interim responses, such as a proxy's 103 Early Hints.
func readResponse(input *bufio.Reader, out *http.Request) (*http.Response, error) {
	for {
		response, err := http.ReadResponse(input, out)
		if err != nil || response.StatusCode >= http.StatusOK || response.StatusCode == http.StatusSwitchingProtocols {
			return response, err
		}
	}
}

// checkCluster accepts a proxy's own answer, because a proxy may forward only some routes.
// It also accepts a lasting refusal, such as that of a wrong token, which the request itself will get.
func (c *Client) checkCluster(answer *reply) (err error) {
	var reported lineage
	if refusal := answer.reportedError(); refusal.Code != "" {
		if isTransient(codeOfStatus(answer.StatusCode)) {
			err = fmt.Errorf("cannot identify the node's cluster: %s", refusal.Message)
		}
	} else if json.Unmarshal(answer.content, &reported) == nil && reported.ID != "" && reported.Version != 0 {
		err = c.cluster.admit(reported, answer.node, c.nodes)
	}
	if err != nil {
		c.nodes.hasAnswered.Store(true) // so that waits and locks outlast a cluster's start
	}
	return err
}
