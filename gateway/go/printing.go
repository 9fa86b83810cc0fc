package distrikv

import (
	"fmt"
	"regexp"
	"strings"
)

const hidden = "(hidden)"

// The parts of a node's URL in which a token may have been given: the user, the query, and anything that looks like one.
var (
	userPattern  = regexp.MustCompile(`(?s)^(\w+://)?.*@`)
	queryPattern = regexp.MustCompile(`(?s)([?#]).+`)
	issuedToken  = regexp.MustCompile(`dkv_[0-9a-f]{32,}`)
)

func printableURL(text string) string {
	text = userPattern.ReplaceAllString(text, "${1}"+hidden+"@")
	text = queryPattern.ReplaceAllString(text, "${1}"+hidden)
	return issuedToken.ReplaceAllString(text, "dkv_"+hidden)
}

// printableConfig has none of the methods, so fmt prints its fields.
type printableConfig Config

func (c Config) withoutSecrets() printableConfig {
	if c.Token != "" {
		c.Token = hidden
	}
	c.Credentials, c.Nodes = printablePath(c.Credentials), append([]string(nil), c.Nodes...)
	for i, text := range c.Nodes {
		c.Nodes[i] = printableURL(text)
	}
	return printableConfig(c)
}

// String hides the token.
func (c Config) String() string { return fmt.Sprintf("%+v", c.withoutSecrets()) }

// GoString hides the token.
func (c Config) GoString() string {
	return strings.Replace(fmt.Sprintf("%#v", c.withoutSecrets()), "printableConfig", "Config", 1)
}

// String names the client's nodes.
func (c *Client) String() string { return fmt.Sprint("distrikv.Client", c.nodes.names()) }
