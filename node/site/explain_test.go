package site_test

import (
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/sitetest"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/service"
	"github.com/clatter-go/clatter/node/site"
)

func logTo(logs *logtest.Buffer) nodetest.Option {
	return nodetest.Configure(func(_ int, c *node.Config) { c.Logger = slog.New(slog.NewTextHandler(logs, nil)) })
}

func TestPickSaysWhyFailoverIsNotPossible(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		services := []node.Kind{node.KindService}
		fra := f.Add("fra", 3, 1, site.Export{}, nodetest.Configure(func(i int, c *node.Config) {
			c.Authorize = node.Policy{
				{Nodes: []string{"n0"}, Vote: true},
				{Nodes: []string{"n1"}, Read: []string{""}, Kinds: services},
				{Nodes: []string{"n2"}, Read: []string{"orders"}, Kinds: services},
			}
			if c.FoundAlone, c.Expect = true, 1; i > 0 {
				c.Expect, c.NonVoter = 0, true
			}
		}))
		nyc := f.Add("nyc", 1, 1, site.Export{Services: []string{"orders"}})
		f.Settle()
		ctx := within(t, time.Hour)
		must(service.Open(nyc.Node(0), service.Config{}).Register(ctx, service.Instance{Name: "orders", Addr: "127.0.0.1:80"}))(t)
		explains := func(i int, name string, says ...string) {
			t.Helper()
			var logs logtest.Buffer
			catalog := service.Open(fra.Node(i), service.Config{Failover: fra.Sites(i).Nearest(), Logger: slog.New(slog.NewTextHandler(&logs, nil))})
			_, _, picked := catalog.Pick(ctx, name)
			resp, sent := catalog.Transport(nil).RoundTrip(must(http.NewRequestWithContext(ctx, http.MethodGet, "http://"+name+".service.clatter/", nil))(t))
			if sent == nil {
				_ = resp.Body.Close()
			}
			for _, err := range []error{picked, sent} {
				assert.ErrorIs(t, err, service.ErrNoInstance)
				for _, text := range says {
					assert.ErrorContains(t, err, text)
				}
			}
			assert.Equal(t, 1, logs.Count(says[0]), logs.String())
			time.Sleep(time.Minute)
			assert.Empty(t, must(catalog.Lookup(ctx, name, service.Nearest()))(t))
			assert.Equal(t, 2, logs.Count(says[0]), logs.String())
		}
		explains(1, "orders", "failover to site nyc was refused", `lacks read on service "orders"`, "Role.Sites")
		explains(2, "orders", "failover was refused", "clatter-gateway", "Role.Sites")
		explains(0, "hidden", "failover to site nyc was refused", `refused: not exported by site nyc: read of service "hidden" is outside its Export.Services`)
		f.Cut(fra.Cluster, nyc.Cluster)
		time.Sleep(6 * time.Second)
		explains(0, "orders", "failover to site nyc is not possible", "none of its gateways answers")
		fra.StopGateway(0)
		time.Sleep(6 * time.Second)
		explains(0, "orders", "failover is not possible", "this site has no gateway")
	})
}

func TestAServiceThatIsNoLongerExportedIsNoLongerListed(t *testing.T) {
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		_, nyc, r := pair(f, site.Export{Services: []string{"orders"}})
		ctx, cfg := within(t, time.Minute), nyc.Config(0)
		must(service.Open(nyc.Node(0), service.Config{}).Register(ctx, service.Instance{Name: "orders", Addr: "127.0.0.1:80"}))(t)
		require.Len(t, must(r.Services().Lookup(ctx, "orders"))(t), 1)
		nyc.StopGateway(0)
		cfg.Export = site.Export{}
		go func() { _ = site.Serve(ctx, nyc.Node(0), cfg) }() // it ends with the node
		var last error
		for _, last = range r.Services().Watch(ctx, "orders") {
			t.Log(last)
		}
		require.ErrorIs(t, last, site.ErrNotExported)
	})
}

func TestAMirrorOfTheOwnSiteCannotCopyItsOwnOutput(t *testing.T) {
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, _ := f.Add("fra", 1, 1, sitetest.Everything), f.Add("nyc", 1, 1, sitetest.Everything)
		f.Settle()
		own := fra.Sites(0).At("fra")
		refused := func(from, to, says string) {
			t.Helper()
			err := own.Mirror(within(t, 2*time.Second), from, to)
			require.ErrorIs(t, err, consensus.ErrInvalid, from)
			require.ErrorContains(t, err, says)
			require.Empty(t, keysOf(t, fra.Node(0), site.MirrorPrefix+to))
		}
		for _, c := range [][2]string{{"config/", "config/sub/"}, {"config/sub/", "config/"}, {"config/", "config/"}, {site.All, "all/"}, {"clatter.", "all/"}} {
			refused(c[0], c[1], "own site")
		}
		require.NoError(t, own.Mirror(within(t, time.Second), "a/", "b/"))
		require.NoError(t, own.Mirror(within(t, time.Second), "b/", "c/"))
		refused("c/", "a/again/", `cycle with the mirror of "b/" to "c/"`)
		require.NoError(t, fra.Sites(0).At("nyc").Mirror(within(t, time.Second), "config/", "config/"))
		require.Len(t, must(fra.Sites(0).Mirrors(t.Context()))(t), 3)

		ctx, ended := within(t, 5*time.Second), make(chan error, 2)
		go func() { ended <- own.Mirror(ctx, "x/", "y/") }()
		go func() { ended <- own.Mirror(ctx, "y/", "x/again/") }()
		require.ErrorContains(t, <-ended, "cycle", "of two that start together")
		if err := <-ended; err != nil { // the other may see the cycle too, or run until ctx ends
			require.ErrorContains(t, err, "cycle")
		}
	})
}

func TestARefusedMirrorNamesItsPrefix(t *testing.T) {
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		_, _, r := pair(f, site.Export{})
		require.ErrorContains(t, r.Mirror(within(t, time.Minute), "private/", "copy/"), `watch "private/": not exported`)
	})
}

func TestWaitingForASiteIsLoggedOnceAMinute(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		var logs logtest.Buffer
		fra, nyc := f.Add("fra", 1, 1, site.Export{}, logTo(&logs)), f.Add("nyc", 2, 1, sitetest.Everything)
		f.Settle()
		const waits, unknown = "calls, watches or mirrors are waiting", "no gateway knows a site of this name"
		require.NoError(t, fra.Sites(0).At("nyx").Mirror(within(t, time.Second), "src/", "copy/"))
		assert.Equal(t, 1, logs.Count(unknown), "a short mirror logs when it ends")
		require.NoError(t, fra.Sites(0).At("nyx").Mirror(within(t, 70*time.Second), "src/", "copy/"))
		assert.Equal(t, 2, logs.Count(waits))
		assert.Equal(t, 4, logs.Count(unknown))
		time.Sleep(70 * time.Second)
		assert.Equal(t, 2, logs.Count(waits), "nothing waits")

		ctx := within(t, time.Minute)
		go func() {
			for _, err := range fra.Sites(0).At("nyc").KV("").Watch(ctx, "") {
				if err != nil {
					return
				}
			}
		}()
		time.Sleep(10 * time.Second)
		assert.Equal(t, 2, logs.Count(waits), "the site answers")
		f.Cut(fra.Cluster, nyc.Cluster)
		time.Sleep(15 * time.Second)
		assert.Equal(t, 3, logs.Count(waits), "a watch waits")
	})
}

func TestWaitingForAQuorumIsLogged(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		var here, there logtest.Buffer
		fra, nyc := f.Add("fra", 1, 1, site.Export{}, logTo(&here)), f.Add("nyc", 3, 1, exportSource, logTo(&there))
		f.Settle()
		nyc.Crash(1, 2)
		require.NoError(t, fra.Sites(0).At("nyc").Mirror(within(t, 20*time.Second), "src/", "copy/"))
		assert.Equal(t, 1, here.Count("site nyc has no leader"))
		nyc.StopGateway(0)
		require.NoError(t, site.Serve(within(t, 20*time.Second), nyc.Node(0), nyc.Config(0)))
		assert.Equal(t, 1, there.Count("the gateway does not serve yet"))
	})
}

func TestTheWarningAboutAnotherSecretNamesTheFile(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	file := filepath.Join(t.TempDir(), "other.secret")
	require.NoError(t, os.WriteFile(file, []byte("not the secret of the federation"), 0o600))
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		var logs logtest.Buffer
		f.Add("fra", 1, 1, site.Export{})
		nyc := f.Add("nyc", 1, 0, site.Export{}, logTo(&logs))
		cfg := nyc.Config(0)
		cfg.Secret, cfg.SecretFile = "", file
		require.NoError(t, site.Serve(within(t, 30*time.Second), nyc.Node(0), cfg))
		_, rest, _ := strings.Cut(logs.String(), "the two nodes refuse each other")
		line, _, _ := strings.Cut(rest, "\n")
		require.Contains(t, line, "other.secret", logs.String())
	})
}
