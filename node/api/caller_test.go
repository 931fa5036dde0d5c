package api_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	"github.com/clatter-go/clatter/node/internal/inside"
	"github.com/clatter-go/clatter/node/nodetest"
)

// publicListener only claims to have a public address.
type publicListener struct{ net.Listener }

func (publicListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4zero} }
func (publicListener) Close() error   { return nil }

func TestOnlyLocalProgramsAreServedWithoutCredentials(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		remote := func(r *http.Request) { r.RemoteAddr = "192.0.2.1:1" }
		remoteTLS := func(r *http.Request) { remote(r); r.TLS = &tls.ConnectionState{} }
		for _, c.edit = range []func(*http.Request){
			remote, remoteTLS,
			func(r *http.Request) { r.Host = "localhost.example:80" },
			func(r *http.Request) { r.Header.Set("Origin", "null") },
			func(r *http.Request) { r.Header.Set("X-Forwarded-For", "192.0.2.1") },
			func(r *http.Request) { r.Header.Set("X-Forwarded-Proto", "https") },
			func(r *http.Request) { r.Header.Set("X-Forwarded-Host", "shop.example") },
			func(r *http.Request) { r.Header.Set("Via", "1.1 proxy") },
			func(r *http.Request) { r.Proto, r.ProtoMinor = "HTTP/1.0", 0 },
		} {
			c.fails("unauthenticated", "Put", `{"key":"k"}`)
		}
		named := mount(t, n, byHeader)
		named.as("").fails("unauthenticated", "Put", `{"key":"k"}`)
		named.edit = remote
		named.fails("unauthenticated", "Put", `{"key":"k"}`)
		named.edit = remoteTLS
		named.fails("not-found", "Get", `{"key":"k"}`)
		require.ErrorIs(t, named.h.Serve(publicListener{}, nil), consensus.ErrInvalid)
		require.ErrorIs(t, c.h.Serve(publicListener{}, &tls.Config{}), consensus.ErrInvalid)
	})
}

func TestACallerCannotUseWhatAnotherHas(t *testing.T) {
	onOneNode(t, byHeader, func(t *testing.T, _ *node.Node, alice client) {
		s, bob := alice.session(), alice.as("bob")
		held := alice.ok("Lock", `{"session":%q,"name":"l"}`, s).get("hold")
		alice.ok("SubmitTask", `{"queue":"q","payload":1}`)
		task := alice.ok("ReserveTask", `{"session":%q,"queue":"q"}`, s).get("task.reservation")
		bob.fails("session-expired", "CloseSession", `{"session":%q}`, s)
		bob.fails("session-expired", "Unlock", `{"hold":%q}`, held)
		bob.fails("session-expired", "Put", `{"key":"k","guard":%q}`, held)
		bob.fails("session-expired", "Put", `{"key":"k","session":%q}`, s)
		bob.failsForGood("session-expired", "FinishTask", `{"reservation":%q}`, task)
		alice.ok("ExtendTask", `{"reservation":%q}`, task)
		alice.ok("Put", `{"key":"k","guard":%q}`, held)
	})
}

func TestEachCallerIsHeldToThePolicy(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var revoked atomic.Bool
		n := nodetest.New(t, 1, nodetest.Configure(func(_ int, cfg *node.Config) {
			policy := node.Policy{{Nodes: []string{cfg.Name}, Vote: true}, {Nodes: []string{"alice"}, Write: []string{"a", "clatter-"}, Read: []string{"r"}}}
			cfg.Authorize = node.AuthorizeFunc(func(a node.Access) error {
				if a.Node == "alice" && revoked.Load() {
					return errors.New("revoked")
				}
				return policy.Authorize(a)
			})
		})).Node(0)
		mount(t, n, api.Config{}).fails("unauthenticated", "Get", `{"key":"a"}`)
		c := mount(t, n, byHeader)
		s := c.session()
		in := fmt.Sprintf(`"session":%q,`, s)
		for method, fields := range map[string]string{
			"Lock": in + `"name":"r"`, "Campaign": in + `"name":"r"`, "GetLeader": `"name":"x"`, "WatchLeader": `"name":"x"`,
			"Get": `"key":"x"`, "Scan": ``, "Watch": ``, "Put": `"key":"r"`, "Delete": `"key":"r"`, "Txn": `"checks":[{"key":"x"}],"writes":[{"key":"a"}]`,
			"GetTTL": `"key":"x"`, "Touch": `"key":"r","ttlMs":1`, "DeletePrefix": `"prefix":"r"`,
			"GetCounter": `"name":"x"`, "AddCounter": `"name":"r"`, "Allow": `"name":"r"`,
			"SubmitTask": `"queue":"r"`, "WaitTask": `"queue":"x"`, "ReserveTask": in + `"queue":"r"`,
			"RegisterService": in + `"name":" Clatter-Gateway"`, "LookupService": `"name":"x"`, "WatchService": `"name":"x"`,
		} {
			c.fails("denied", method, "{%s}", fields)
		}
		c.ok("Put", `{"key":"a","requestId":"1"}`)
		c.ok("LookupService", `{"name":"r"}`)
		held := c.ok("Lock", `{%s"name":"a"}`, in).get("hold")
		watch, waiter := c.start("Watch", `{"prefix":"r"}`), c.start("Lock", `{%s"name":"a"}`, in)
		revoked.Store(true)
		inside.Host(n).Access.Notify()
		require.Contains(t, (<-watch).Body.String(), `"reason":"denied"`)
		require.Equal(t, "denied", (<-waiter).reason())
		c.ok("Unlock", `{"hold":%q}`, held)
	})
}

func TestANodeWithoutTheClustersPolicyServesNobody(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		n := nodetest.New(t, 4, nodetest.Configure(func(i int, cfg *node.Config) {
			if cfg.Expect, cfg.Authorize = 3, (node.Policy{{Nodes: []string{"*"}, Vote: true}}); i == 3 {
				cfg.Expect, cfg.Authorize, cfg.NonVoter = 0, nil, true
			}
		})).Node(3)
		require.NoError(t, n.Ready(t.Context()))
		mount(t, n, api.Config{}).fails("denied", "Put", `{"key":"k"}`)
	})
}

func TestACallerAtItsLimitIsRefusedAndCanStillRenew(t *testing.T) {
	cfg := byHeader
	cfg.MaxSessions, cfg.MaxStreams = 1, 1
	onOneNode(t, cfg, func(t *testing.T, n *node.Node, c client) {
		s := c.session()
		c.start("Watch", `{}`)
		c.ok("LookupService", `{"name":"a"}`)
		began := time.Now()
		c.fails("caller-limit", "OpenSession", "")
		c.fails("caller-limit", "Watch", "")
		c.fails("caller-limit", "LookupService", `{"name":"b"}`)
		require.Zero(t, time.Since(began))
		c.as("bob").session()
		c.ok("RenewSession", `{"session":%q}`, s)
		c.ok("CloseSession", `{"session":%q}`, s)
		c.session()

		page := httptest.NewRecorder()
		n.Handler().ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/metrics", nil))
		require.Regexp(t, `clatter_api_problems_total{.*kind="limit".*} 3`, page.Body.String())
		require.Regexp(t, `clatter_api_open{.*kind="sessions".*} 2`, page.Body.String())
		require.Regexp(t, `clatter_api_requests_total{.*method="OpenSession",outcome="ok".*} 3`, page.Body.String())
	})
}

func TestCallsThatWaitForATaskLeaveItsWorkerAStream(t *testing.T) {
	onOneNode(t, api.Config{MaxStreams: 1}, func(t *testing.T, _ *node.Node, c client) {
		s, id := c.session(), c.ok("SubmitTask", submit).get("id")
		waiter := c.start("WaitTask", `{"queue":"q","id":%q}`, id)
		c.fails("caller-limit", "WaitTask", `{"queue":"q","id":%q}`, id)
		task := c.ok("ReserveTask", `{"session":%q,"queue":"q"}`, s)
		c.ok("Lock", lockL, s)
		c.ok("FinishTask", `{"reservation":%q}`, task.get("task.reservation"))
		require.Equal(t, "done", (<-waiter).get("state"))
	})
}

func TestATokenFileIsReloadedUnlessItIsInvalid(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const token = "0123456789abcdef"
		path, n := filepath.Join(t.TempDir(), "tokens"), nodetest.Single(t)
		write := func(text string) {
			require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
			time.Sleep(3 * time.Second)
		}
		write("\ufeff# callers\r\n  web\t" + token + " # old\r\n")
		c := mount(t, n, api.Config{TokenFile: path})
		c.edit = func(r *http.Request) { r.Header.Set("Authorization", "bearer "+token) }
		for _, bad := range []string{"", token, "web short", "web: " + token, `web "` + token + `"`, "a " + token + "\nb " + token} {
			write(bad)
			_, err := api.New(n, api.Config{TokenFile: path})
			require.ErrorContains(t, err, path)
			require.NotContains(t, err.Error(), token)
			require.Contains(t, inside.Host(n).Files.Problems(), "tokens")
			c.session()
		}
		write("# nobody")
		c.fails("unauthenticated", "OpenSession", "")
	})
}

func TestWatchesAndWaitsEndWithTheirCredential(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const kept, removed = "kept-0123456789abcdef", "removed-0123456789abcdef"
		path := filepath.Join(t.TempDir(), "tokens")
		require.NoError(t, os.WriteFile(path, []byte("web "+kept+"\nweb "+removed+"\n"), 0o600))
		c := mount(t, nodetest.Single(t), api.Config{TokenFile: path})
		c.edit = func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+kept) }
		open := func() string { return c.ok("OpenSession", `{"ttlMs":60000}`).get("session") }
		holder, id := open(), c.ok("SubmitTask", `{"queue":"q","payload":1}`).get("id")
		c.ok("Lock", `{"session":%q,"name":"x"}`, holder)
		c.ok("Campaign", `{"session":%q,"name":"x"}`, holder)
		continues := c.start("Watch", "")

		cert := &x509.Certificate{NotAfter: time.Now().Add(10 * time.Second), URIs: []*url.URL{{Scheme: "spiffe", Host: "example.org", Path: "/node/web"}}}
		var calls []<-chan reply
		for _, c.edit = range []func(*http.Request){
			func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+removed) },
			func(r *http.Request) { r.TLS = &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{cert}}} },
		} {
			s := open()
			calls = append(calls, c.start("Watch", ""), c.start("WatchLeader", `{"name":"x"}`), c.start("WatchService", `{"name":"x"}`),
				c.start("Lock", `{"session":%q,"name":"x"}`, s), c.start("Campaign", `{"session":%q,"name":"x"}`, s),
				c.start("ReserveTask", `{"session":%q,"queue":"empty"}`, s), c.start("WaitTask", `{"queue":"q","id":%q}`, id))
		}
		for i, call := range calls {
			require.Empty(t, call, "call %d", i)
		}
		require.NoError(t, os.WriteFile(path, []byte("web "+kept+"\n"), 0o600))
		time.Sleep(10 * time.Second)
		for i, call := range calls {
			require.Len(t, call, 1, "call %d", i)
			require.Contains(t, (<-call).Body.String(), `"unauthenticated"`, "call %d", i)
		}
		require.Empty(t, continues)
	})
}

func TestAConnectionIsClosedBeforeItsCertificateExpires(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, _ *node.Node, c client) {
		cert := &x509.Certificate{NotAfter: time.Now().Add(35 * time.Second), URIs: []*url.URL{{Scheme: "spiffe", Host: "example.org", Path: "/node/web"}}}
		c.edit = func(r *http.Request) { r.TLS = &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{cert}}} }
		require.Empty(t, c.ok("Scan", "").Header().Get("Connection"))
		time.Sleep(10 * time.Second)
		require.Equal(t, "close", c.ok("Scan", "").Header().Get("Connection"))
		time.Sleep(30 * time.Second)
		refusal := c.fails("unauthenticated", "Scan", "")
		require.Equal(t, "close", refusal.Header().Get("Connection"))
		require.Contains(t, refusal.get("message"), "the client certificate has expired", "the clients look for this text")
	})
}
