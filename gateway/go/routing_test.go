package distrikv_test

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"distrikv"
)

// twoPrimaries are the nodes of the tags {a} and {c}. Each notes its number when it serves a call.
type twoPrimaries struct {
	servers [2]*httptest.Server
	last    atomic.Int32
	refuses atomic.Bool // the second one
}

func newTwoPrimaries(t *testing.T, start func(*httptest.Server)) *twoPrimaries {
	p := &twoPrimaries{}
	for i := range p.servers {
		i := i
		p.servers[i] = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.URL.Path == "/v1/topology":
				fmt.Fprintf(w, `{"nodes":[{"name":"x","http":"%v"},{"name":"y","http":"%v"}],
					"shards":[{"primary":"x","slots":[[0,8191]]},{"primary":"y","slots":[[8192,16383]]}]}`,
					p.servers[0].Listener.Addr(), p.servers[1].Listener.Addr())
			case r.URL.Path == "/healthz":
			case i == 1 && p.refuses.Load():
				refuse(503, "unavailable")(w, r)
			default:
				p.last.Store(int32(i))
				answer(200, `{"results":[{"status":200},{"status":200}]}`)(w, r)
			}
		}))
	}
	for _, server := range p.servers {
		start(server)
		t.Cleanup(server.Close)
	}
	return p
}

// serve returns how many of ten calls the second node has served.
func (p *twoPrimaries) serve(call func()) (count int32) {
	for i := 0; i < 10; i++ {
		call()
		count += p.last.Load()
	}
	return count
}

func trusting(server *httptest.Server) *tls.Config {
	roots := x509.NewCertPool()
	roots.AddCert(server.Certificate())
	return &tls.Config{RootCAs: roots}
}

func TestCallsGoToTheirShardsPrimary(t *testing.T) {
	t.Parallel()
	open, secure := newTwoPrimaries(t, (*httptest.Server).Start), newTwoPrimaries(t, (*httptest.Server).StartTLS)
	for _, test := range []struct {
		*twoPrimaries
		config distrikv.Config
	}{
		{open, distrikv.Config{}}, {open, distrikv.Config{Transport: http.DefaultTransport}}, {secure, distrikv.Config{TLS: trusting(secure.servers[0])}},
	} {
		c := newClient(t, test.config, test.servers[0].URL, test.servers[1].URL)
		eventually(t, "the client knows the primaries", func() bool { return test.serve(func() { must(c.Get(ctx, "{c}")) }) == 10 })
		equal(t, test.serve(func() { must(c.Put(ctx, "{a}", nil)) }), 0)
		ops := []distrikv.Op{distrikv.OpCheck("{a}", distrikv.IfExists()), distrikv.OpPut("{c}", nil)}
		equal(t, test.serve(func() { must(c.Atomic(ctx, ops)) }), 10)
		eventually(t, "replica reads use both", func() bool { return test.serve(func() { must(c.Get(ctx, "{c}", distrikv.FromReplica())) }) == 5 })
	}
}

func TestCallsSpareAPrimaryThatIsAvoidedOrNotGiven(t *testing.T) {
	t.Parallel()
	p := newTwoPrimaries(t, (*httptest.Server).Start)
	c := newClient(t, distrikv.Config{}, p.servers[0].URL)
	get := func() { must(c.Get(within(t, time.Hour), "{c}")) }
	equal(t, p.serve(get), 0)
	is(t, c.SetNodes(p.servers[0].URL, p.servers[1].URL), nil)
	eventually(t, "an avoided primary gets no call", func() bool {
		p.refuses.Store(true)
		get()
		p.refuses.Store(false)
		return p.serve(get) == 0
	})
}
