package site_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/observe"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/sitetest"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/site"
)

func TestMistypedSettingsNameTheirField(t *testing.T) {
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra := f.Add("fra", 2, 1, site.Export{})
		f.Settle()
		for _, c := range []struct {
			change      func(*site.Config)
			field, says string
		}{
			{func(c *site.Config) { c.Site = "" }, "Site", "it is empty"},
			{func(c *site.Config) { c.Site = "eu.fra" }, "Site", "inner hyphens"},
			{func(c *site.Config) { c.Site = strings.Repeat("x", 61) }, "Site", "63 bytes together"},
			{func(c *site.Config) { c.Site = "fro" }, "Site", `gateway n0 of the same cluster has "fra"`},
			{func(c *site.Config) { c.Federation = "my wan" }, "Federation", `"my wan"`},
			{func(c *site.Config) { c.Federation = "nodetest1" }, "Federation", "is the name of this cluster"},
			{func(c *site.Config) { c.Listen = "7947" }, "Listen", "a port alone"},
			{func(c *site.Config) { c.Join = []string{"127.0.9.1"} }, "Join", "port"},
			{func(c *site.Config) { c.Join = []string{""} }, "Join", "unset variable"},
			{func(c *site.Config) { c.Secret = "short" }, "Secret", "16 or more"},
			{func(c *site.Config) { c.Secret, c.Listen = "", ":7947" }, "Secret", "loopback"},
			{func(c *site.Config) { c.SecretFile = filepath.Join(t.TempDir(), "s") }, "SecretFile", "Secret is set too"},
			{func(c *site.Config) { c.Export.Read = []string{""} }, "Export.Read", `use "*" to export everything`},
			{func(c *site.Config) { c.Export.Write = []string{"app/*"} }, "Export.Write", "patterns are not supported"},
			{func(c *site.Config) { c.Export.Queues = []string{"a", " b"} }, "Export.Queues", "white space"},
			{func(c *site.Config) { c.Export.Services = []string{"a,b"} }, "Export.Services", "one name in each element"},
		} {
			cfg := fra.Config(1)
			c.change(&cfg)
			err := site.Serve(within(t, 5*time.Second), fra.Node(1), cfg)
			var bad *node.ConfigError
			if assert.ErrorAs(t, err, &bad, c.says) {
				assert.Equal(t, c.field, bad.Field)
				assert.ErrorContains(t, err, c.says)
			}
		}
		cfg := fra.Config(1)
		cfg.Listen = fra.Node(1).Addr()
		require.ErrorContains(t, site.Serve(t.Context(), fra.Node(1), cfg), "address already in use")
		require.ErrorContains(t, site.Serve(t.Context(), fra.Node(0), fra.Config(0)), "already running")
		require.ErrorIs(t, site.Serve(t.Context(), nil, cfg), consensus.ErrInvalid)
	})
}

func TestSettingsAreAcceptedAsTheyAreTypedAndSaved(t *testing.T) {
	file := filepath.Join(t.TempDir(), "wan.secret")
	require.NoError(t, os.WriteFile(file, []byte("\ufeff# federation\r\n"+sitetest.Secret+"\r\n"), 0o600))
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc := f.Add("fra", 1, 1, site.Export{}), f.Add("nyc", 1, 0, site.Export{})
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error)
		go func() {
			done <- site.Serve(ctx, nyc.Node(0), site.Config{
				Site: ` "NYC" `, Listen: nyc.GatewayAddr(0) + "\n", Join: []string{nyc.GatewayAddr(0) + ", " + fra.GatewayAddr(0)}, SecretFile: file,
			})
		}()
		until(t, 10*time.Second, "nyc joins", func() bool { return reaches(t, fra.Sites(0), "nyc") })
		stop()
		require.NoError(t, <-done)
		until(t, 3*time.Second, "a site that has left is forgotten", func() bool { return len(must(fra.Sites(0).List(t.Context()))(t)) == 1 })
	})
}

func TestCallsThatCannotWorkSayWhy(t *testing.T) {
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra := f.Add("fra", 1, 0, site.Export{})
		get := func(s *site.Sites, name string) error {
			return errOf(s.At(name).KV("").Get(within(t, 2*time.Second), "k"))
		}
		require.Empty(t, must(fra.Sites(0).List(t.Context()))(t))
		require.ErrorContains(t, get(fra.Sites(0), "nyc"), "this site has no gateway")
		fra.StartGateway(0)
		require.ErrorContains(t, get(fra.Sites(0), "nyx"), "the known sites are [fra]")
		require.ErrorIs(t, get(fra.Sites(0), "new york"), consensus.ErrInvalid)
		require.ErrorIs(t, get(fra.Sites(0), "fra"), site.ErrNotExported, "the own site is reached through its Export")
		for i := range 256 {
			fra.Sites(0).At(fmt.Sprint("s", i))
		}
		require.ErrorIs(t, get(fra.Sites(0), "one-more"), consensus.ErrOverloaded)

		none := site.Open(nil)
		require.ErrorIs(t, errOf(none.List(t.Context())), consensus.ErrInvalid)
		require.Error(t, get(none, "nyc"))
		require.NoError(t, none.Close())
	})
}

func TestTheSecretOfOneNetworkDoesNotOpenTheOther(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		var own node.Config
		fra := f.Add("fra", 1, 1, sitetest.Everything, nodetest.Configure(func(_ int, c *node.Config) { own = *c }))
		other := f.Add("nyc", 1, 0, site.Export{})
		joinsWAN := func(secret string) bool {
			cfg := other.Config(0)
			cfg.Secret = secret
			done := make(chan error)
			go func() { done <- site.Serve(within(t, 6*time.Second), other.Node(0), cfg) }()
			time.Sleep(5 * time.Second)
			joined := reaches(t, fra.Sites(0), "nyc") || reaches(t, other.Sites(0), "fra")
			require.NoError(t, <-done)
			return joined
		}
		require.False(t, joinsWAN(own.Secret))
		require.True(t, joinsWAN(sitetest.Secret))

		joinsSite := func(name, secret string) bool {
			f.Cluster(1, nodetest.Configure(func(_ int, c *node.Config) {
				c.Name, c.Cluster, c.Secret, c.Join = name, own.Cluster, secret, []string{own.Listen}
				if c.FoundAlone = true; secret == own.Secret {
					c.Expect, c.NonVoter = 0, true
				}
			}))
			time.Sleep(3 * time.Second)
			for m := range fra.Node(0).Members() {
				if m.Name == name {
					return true
				}
			}
			return false
		}
		require.False(t, joinsSite("outsider", sitetest.Secret))
		require.True(t, joinsSite("member", own.Secret))
	})
}

func TestASiteHasAtMostEightGateways(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra := f.Add("fra", site.MaxGateways+1, site.MaxGateways, site.Export{})
		time.Sleep(500 * time.Millisecond)
		err := site.Serve(within(t, time.Second), fra.Node(site.MaxGateways), fra.Config(site.MaxGateways))
		require.ErrorIs(t, err, consensus.ErrOverloaded)
		require.ErrorContains(t, err, "already has 8 gateways")
	})
}

func TestHooksAreToldTheSiteOfACall(t *testing.T) {
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		var calls sync.Map
		hook := observe.Hooks{Call: func(_ context.Context, c observe.Call) func(error) { calls.Store(c, true); return nil }}
		fra := f.Add("fra", 1, 1, site.Export{}, nodetest.Configure(func(_ int, c *node.Config) { c.Hooks = []observe.Hooks{hook} }))
		f.Add("nyc", 1, 1, sitetest.Everything)
		must(fra.Sites(0).At("nyc").Mutex("m").Lock(t.Context()))(t)
		_, remote := calls.Load(observe.Call{Op: "acquire", Site: "nyc"})
		_, local := calls.Load(observe.Call{Op: "acquire"})
		require.True(t, remote && !local)
	})
}

func TestLeaveFreesRemoteHoldsAndCloseEndsThem(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc := f.Add("fra", 2, 1, site.Export{}), f.Add("nyc", 1, 1, sitetest.Everything)
		ctx := within(t, time.Minute)
		must(fra.Sites(0).At("nyc").Mutex("left").Lock(ctx))(t)
		closed := must(fra.Sites(1).At("nyc").Mutex("closed").Lock(ctx))(t)
		require.NoError(t, fra.Node(0).Leave(ctx)) // the only gateway
		must(nyc.Node(0).Mutex("left").TryLock(ctx))(t)
		require.NoError(t, fra.Node(1).Close())
		require.False(t, closed.Valid())
		require.ErrorIs(t, site.Serve(ctx, fra.Node(1), fra.Config(1)), consensus.ErrClosed)
	})
}

func TestNoGoroutineOutlivesCloseAndServe(t *testing.T) {
	testsize.Medium(t)
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc, remote := pair(f, sitetest.Everything)
		must(remote.Mutex("m").Lock(t.Context()))(t)
		must(remote.Services().Lookup(t.Context(), "orders"))(t)
		f.Cut(fra.Cluster, nyc.Cluster)
		require.ErrorContains(t, fra.Sites(0).Close(), "site nyc", "the session could not be closed")
		fra.StopGateway(0)
		nyc.StopGateway(0)
		synctest.Wait()
		all := goleak.Find().Error() // the nodes still run
		for _, pkg := range []string{"node/site.", "node/service."} {
			require.NotContains(t, all, "clatter/"+pkg)
		}
	})
}
