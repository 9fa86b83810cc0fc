package distrikv_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"distrikv"
)

func topology(version uint64, folder string, since uint64) http.HandlerFunc {
	return answer(200, fmt.Sprintf(`{"id":"1","version":%d,"keeper_folders":[{"id":%q,"since":%d}]}`, version, folder, since))
}

// nodeWithTopology returns the URL, with a path, of a node that accepts every write.
func nodeWithTopology(t *testing.T, describe http.HandlerFunc) string {
	routes := http.NewServeMux()
	routes.Handle("/store/v1/topology", describe)
	routes.Handle("/store/", answer(201, ""))
	server := httptest.NewServer(routes)
	t.Cleanup(server.Close)
	return server.URL + "/store"
}

func withoutKeepAlive(handler http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) { w.Header().Set("Connection", "close"); handler(w, r) }
}

func TestAClientWritesOnlyToMembersOfItsCluster(t *testing.T) {
	t.Parallel()
	type nodes = []http.HandlerFunc
	const raised, foreign = 1_700_000_000_000_000, "belongs to another cluster"
	ours, twin := topology(5, "a", 1), topology(5, "b", 1)
	for name, test := range map[string]struct {
		nodes   nodes
		refusal string // of the last node
	}{
		"another id":            {nodes{ours, answer(200, `{"id":"2","version":9}`)}, foreign},
		"the same file":         {nodes{ours, topology(2, "a", 1), topology(9, "b", 1)}, foreign},
		"replaced keepers":      {nodes{ours, topology(9, "b", 7), ours}, "has not joined this client's"},
		"a rebuilt register":    {nodes{ours, topology(1_000_006, "b", 1)}, ""},
		"raised":                {nodes{ours, topology(raised, "b", 1)}, foreign},
		"raised and rebuilt":    {nodes{topology(raised, "a", 1), topology(raised+1_000_001, "b", 1), topology(raised+2_500_000, "c", 1)}, foreign},
		"starting":              {nodes{answer(200, `{"id":"1","version":1,"keeper_folders":[]}`)}, "is starting"},
		"busy":                  {nodes{refuse(429, "overloaded")}, "cannot identify"},
		"silent":                {nodes{hang}, "no reply"},
		"proxies with no route": {nodes{ours, http.NotFound, answer(503, "no backend"), answer(200, "<html>"), twin}, foreign},
		"proxies that close":    {nodes{withoutKeepAlive(ours), withoutKeepAlive(twin)}, foreign},
	} {
		test := test
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newClient(t, distrikv.Config{AtMostOnce: true, Timeout: 8 * time.Second}, nodeURL)
			for i, describe := range test.nodes {
				is(t, c.SetNodes(nodeWithTopology(t, describe)), nil)
				_, err := c.Put(ctx, "k", nil)
				if i < len(test.nodes)-1 || test.refusal == "" {
					is(t, err, nil)
				} else if is(t, err, distrikv.ErrUnavailable); !strings.Contains(err.Error(), test.refusal) {
					t.Fatalf("got the error %v, want %q", err, test.refusal)
				}
			}
		})
	}
}

func TestAConnectionIsCheckedOnce(t *testing.T) {
	var checks atomic.Int32
	node := nodeWithTopology(t, func(w http.ResponseWriter, r *http.Request) { checks.Add(1); topology(5, "a", 1)(w, r) })
	c := newClient(t, distrikv.Config{}, node)
	for i := 0; i < 5; i++ {
		is(t, errorOf(c.Put(ctx, "k", nil)), nil)
	}
	equal(t, checks.Load(), 1)
}

func TestATLSConfigThatOffersHTTP2Works(t *testing.T) {
	t.Parallel()
	proxy := httptest.NewUnstartedServer(answer(201, ""))
	proxy.EnableHTTP2 = true
	proxy.StartTLS()
	defer proxy.Close()
	config := trusting(proxy)
	config.NextProtos = []string{"h2", "http/1.1"}
	is(t, errorOf(newClient(t, distrikv.Config{TLS: config}, proxy.URL).Put(within(t, patience/3), "k", nil)), nil)
}

func TestATLSConfigKeepsItsOtherProtocols(t *testing.T) {
	t.Parallel()
	proxy := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { answer(200, r.TLS.NegotiatedProtocol)(w, r) }))
	defer proxy.Close()
	config := trusting(proxy)
	config.NextProtos = []string{"h2", "http/1.1"}
	equal(t, string(must(newClient(t, distrikv.Config{TLS: config}, proxy.URL).Get(ctx, "k")).Value), "http/1.1")
}

// A siteNode reports its site and the members' addresses. It accepts each write, and answers a get with its site.
type siteNode struct {
	*httptest.Server
	site atomic.Value
}

func newSiteNodes(t *testing.T) (a, b *siteNode) {
	a, b = &siteNode{}, &siteNode{}
	for _, n := range []*siteNode{a, b} {
		n := n
		n.site.Store("")
		n.Server = httptest.NewServer(withoutKeepAlive(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/v1/topology" {
				answer(200, n.site.Load().(string))(w, r)
				return
			}
			fmt.Fprintf(w, `{"id":"1","version":5,"keeper_folders":[{"id":"a"}],"site":%q,"nodes":[{"http":"%v"},{"http":"%v"}]}`,
				n.site.Load(), a.Listener.Addr(), b.Listener.Addr())
		}))
		t.Cleanup(n.Close)
	}
	return a, b
}

func TestAClientSkipsACopyOfItsClusterButFollowsAMove(t *testing.T) {
	t.Parallel()
	a, b := newSiteNodes(t)
	both, onlyA := newClient(t, distrikv.Config{}, a.URL, b.URL), newClient(t, distrikv.Config{Timeout: 3 * time.Second}, a.URL)
	must(both.Get(ctx, "k"))
	eventually(t, "the client knows its site", func() bool { return errorOf(onlyA.Get(ctx, "k")) == nil })
	a.site.Store("copy")
	is(t, errorOf(onlyA.Get(ctx, "k")), distrikv.ErrUnavailable)
	for i := 0; i < 10; i++ {
		equal(t, string(must(both.Get(ctx, "k")).Value), "")
	}
	b.site.Store("copy")
	equal(t, string(must(both.Get(ctx, "k")).Value), "copy")

	moved, _ := newSiteNodes(t)
	moved.site.Store("moved")
	is(t, both.SetNodes(moved.URL), nil)
	equal(t, string(must(both.Get(ctx, "k")).Value), "moved")
}
