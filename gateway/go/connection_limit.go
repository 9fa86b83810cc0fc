package distrikv

import "net/http"

// limitsConnections reports whether the user's transport has MaxConnsPerHost. One request to a node may then wait for
// the connection of another. It cannot see into a wrapper of a transport.
func (c *Client) limitsConnections() bool {
	t, ok := c.config.Transport.(*http.Transport)
	return ok && t.MaxConnsPerHost > 0
}
