package distrikv

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
)

// nodeKey is the context key of a request's *node. A dialer gets only the address, without the URL's scheme and path.
type nodeKey struct{}

// dial opens a connection for the client's own transport. Another cluster may have taken over the address, so it checks
// the node before any request can use the connection. With TLS, the certificate does that.
func (c *Client) dial(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, c.connectTimeout())
	defer cancel()
	var dialer net.Dialer
	n := ctx.Value(nodeKey{}).(*node)
	conn, err := dialer.DialContext(ctx, network, address)
	if err != nil || n.url.Scheme == "https" {
		return conn, err
	}
	answer := &reply{node: n}
	done := make(chan error, 1)
	go func() { done <- askForTopology(conn, c.nodes.currentToken(), answer) }()
	select {
	case err = <-done:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		conn.Close()
		return nil, fmt.Errorf("cannot identify the node's cluster: %v", err) // not %w: the deadline is not the caller's
	}
	if err := c.checkCluster(answer); err != nil {
		conn.Close()
		return nil, err
	}
	if answer.Close { // a proxy that takes one request per connection
		conn.Close()
		return dialer.DialContext(ctx, network, address)
	}
	return conn, nil
}

func askForTopology(conn net.Conn, token string, answer *reply) (err error) {
	r := request{method: http.MethodGet, path: "/v1/topology"}
	out := r.toHTTP(answer.node, token, 0)
	if err = out.Write(conn); err != nil {
		return err
	}
	if answer.Response, err = http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxReplyBytes)), &out); err != nil {
		return err
	}
	return answer.readContent(answer.Body)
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
		err = c.cluster.admit(reported)
	}
	if err != nil {
		c.nodes.hasAnswered.Store(true) // so that waits and locks outlast a cluster's start
	}
	return err
}
