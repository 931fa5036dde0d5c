package site_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/sitetest"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/service"
	"github.com/clatter-go/clatter/node/site"
)

func offerOrders(t *testing.T, n *node.Node, addr string) *service.Registration {
	return must(service.Open(n, service.Config{}).Register(t.Context(), service.Instance{Name: "orders", Addr: addr}))(t)
}

func nearestOrders(t *testing.T, c *service.Catalog) (addrs []string) {
	for _, in := range must(c.Lookup(t.Context(), "orders", service.Nearest()))(t) {
		addrs = append(addrs, in.Addr)
	}
	return addrs
}

func TestASiteWithoutAQuorumComesLastAndOffersOnlyLiveInstances(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc, sfo := f.Add("fra", 2, 1, site.Export{}), f.Add("nyc", 3, 1, sitetest.Everything), f.Add("sfo", 1, 1, sitetest.Everything)
		f.SetRoundTrip(fra.Cluster, sfo.Cluster, 200*time.Millisecond)
		f.Settle()
		offerOrders(t, nyc.Node(0), "lives:1")
		offerOrders(t, nyc.Node(1), "dies:1")
		far := offerOrders(t, sfo.Node(0), "far:1")
		c := service.Open(fra.Node(1), service.Config{Failover: fra.Sites(1).Nearest()})
		require.Equal(t, []string{"lives:1", "dies:1"}, nearestOrders(t, c))

		nyc.Crash(1, 2)
		time.Sleep(15 * time.Second)
		require.Equal(t, []string{"far:1"}, nearestOrders(t, c))
		require.NoError(t, far.Close(t.Context()))
		time.Sleep(time.Second)
		require.Equal(t, []string{"lives:1"}, nearestOrders(t, c))
		nyc.Restart(2)
		for range 25 { // until the record has expired
			time.Sleep(time.Second)
			require.Equal(t, []string{"lives:1"}, nearestOrders(t, c))
		}
	})
}

func TestTheFirstLookupFailsOverWithoutAQuorumAtHome(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		threeVoters := nodetest.Configure(func(i int, c *node.Config) {
			if c.Expect = 3; i == 3 {
				c.NonVoter, c.Expect = true, 0
			}
		})
		fra, nyc := f.Add("fra", 4, 1, site.Export{}, threeVoters), f.Add("nyc", 1, 1, sitetest.Everything)
		f.Settle()
		offerOrders(t, nyc.Node(0), "far:1")
		time.Sleep(10 * time.Second) // gossip has told every node who votes
		fra.Crash(1, 2)
		time.Sleep(10 * time.Second)
		c := service.Open(fra.Node(3), service.Config{Failover: fra.Sites(3).Nearest()})
		require.Equal(t, []string{"far:1"}, nearestOrders(t, c))
	})
}

func TestAGatewayWaitsForRoomInAFullStore(t *testing.T) {
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra := f.Add("fra", 1, 0, site.Export{})
		putAll(t, fra.Node(0).KV(""), "k", 1, "v")
		require.NoError(t, fra.Node(0).Admin().SetLimit(t.Context(), node.LimitKeys, 1))
		fra.StartGateway(0)
		time.Sleep(2 * time.Second)
		require.NoError(t, fra.Node(0).Admin().SetLimit(t.Context(), node.LimitKeys, 10))
		f.Settle()
	})
}

func TestCallsUnderWayReportThatTheSiteHasChanged(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc, _ := pair(f, sitetest.Everything)
		ctx := within(t, time.Minute)
		var calls []func(context.Context) error
		for _, withSession := range []bool{false, true} {
			a, b := site.Open(fra.Node(0)).At("nyc"), site.Open(fra.Node(0)).At("nyc")
			for _, r := range []*site.Remote{a, b} {
				if must(r.Counter("c").Get(ctx))(t); withSession {
					must(r.Counter("c").Add(ctx, 1))(t)
				}
			}
			calls = append(calls,
				func(ctx context.Context) error { return errOf(a.KV("").Put(ctx, "k", nil)) },
				func(ctx context.Context) error { return errOf(b.Mutex("m").Lock(ctx)) })
		}
		nyc.Crash(0)
		errs := make(chan error, len(calls))
		for _, call := range calls {
			go func() { errs <- call(ctx) }()
		}
		f.Add("nyc", 1, 1, sitetest.Everything)
		for range calls {
			require.ErrorIs(t, <-errs, site.ErrSiteChanged)
		}
	})
}
