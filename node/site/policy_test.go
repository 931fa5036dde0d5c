package site_test

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/sitetest"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/service"
	"github.com/clatter-go/clatter/node/site"
)

// n0 is the only voter, n1 may be a gateway, and n2 is a tenant.
var tenants = node.Policy{
	{Nodes: []string{"n0"}, Vote: true},
	{Nodes: []string{"n1"}, Admin: true},
	{Nodes: []string{"n2"}, Write: []string{"shared/"}, Sites: []string{"nyc"}},
}

// oneVoter makes n0 the only voter, and may give all nodes the policy.
func oneVoter(withPolicy bool) nodetest.Option {
	return nodetest.Configure(func(i int, c *node.Config) {
		c.Voters, c.Expect, c.NonVoter = 1, 0, i > 0
		if i == 0 {
			c.Expect, c.FoundAlone = 1, true
		}
		if withPolicy {
			c.Authorize = tenants
		}
	})
}

func TestAGatewayWithoutThePolicyServesOnlyWhileTheClusterHasNone(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		var log logtest.Buffer
		// Of the three voters only n0 has the policy. n3 is the gateway, and n4 a tenant.
		fra := f.Add("fra", 5, 0, sitetest.Everything, nodetest.Configure(func(i int, c *node.Config) {
			c.Logger, c.Join, c.Expect = slog.New(slog.NewTextHandler(&log, nil)), c.Join[:3], 3
			if i == 0 {
				c.Authorize = node.Policy{
					{Nodes: []string{"n0", "n1", "n2"}, Vote: true},
					{Nodes: []string{"n3"}, Admin: true},
					{Nodes: []string{"n4"}, Write: []string{"shared/"}, Sites: []string{"nyc"}},
				}
			} else if i >= 3 {
				c.NonVoter, c.Expect = true, 0
			}
		}))
		nyc := f.Add("nyc", 1, 1, sitetest.Everything)
		put := func(from *site.Sites, to, key string) error {
			return errOf(from.At(to).KV("").Put(within(t, 30*time.Second), key, nil))
		}
		fra.Crash(0)
		fra.StartGateway(3)
		require.NoError(t, put(fra.Sites(4), "nyc", "private/k"))
		require.NoError(t, put(fra.Sites(4), "fra", "private/k"))

		fra.Restart(0)
		time.Sleep(10 * time.Second)
		require.NoError(t, fra.Node(0).Admin().Transfer(within(t, time.Minute), "n0"))
		time.Sleep(5 * time.Second)
		require.ErrorContains(t, put(fra.Sites(4), "nyc", "private/k"), "give n3 the same Config.Authorize")
		require.ErrorIs(t, put(fra.Sites(4), "fra", "private/k"), site.ErrUnreachable)
		require.ErrorIs(t, put(nyc.Sites(0), "fra", "private/k"), site.ErrUnreachable)
		require.Contains(t, log.String(), "the gateway refuses all calls")

		fra.StartGateway(0)
		require.NoError(t, put(fra.Sites(4), "nyc", "shared/k"))
		require.ErrorIs(t, put(fra.Sites(4), "nyc", "private/k"), consensus.ErrDenied)
		require.NoError(t, put(nyc.Sites(0), "fra", "private/k"))

		fra.Crash(0)
		require.NoError(t, put(fra.Sites(4), "nyc", "private/k"))
	})
}

func TestAnotherSiteCannotRegisterGateways(t *testing.T) {
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra := f.Add("fra", 1, 1, site.Export{})
		f.Add("nyc", 1, 1, sitetest.Everything)
		keys := fra.Sites(0).At("nyc").KV(service.Prefix)
		require.ErrorIs(t, errOf(keys.Put(within(t, time.Minute), site.GatewayService+"/n7/x", nil)), site.ErrNotExported)
	})
}

func TestAMirrorRunsUnderARoleForItsLocalPrefix(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra := f.Add("fra", 3, 1, site.Export{}, oneVoter(true))
		nyc := f.Add("nyc", 1, 1, sitetest.Everything)
		ctx, stop := context.WithCancel(within(t, time.Minute))
		must(nyc.Node(0).KV("").Put(ctx, "shared/k", nil))(t)
		remote, ended := fra.Sites(2).At("nyc"), make(chan error)
		require.ErrorIs(t, remote.Mirror(ctx, "shared/", "private/"), consensus.ErrDenied)
		go func() { ended <- remote.Mirror(ctx, "shared/", "shared/nyc/") }()
		time.Sleep(10 * time.Second)
		copied := errOf(fra.Node(2).KV("").Get(ctx, "shared/nyc/k"))
		stop()
		require.NoError(t, <-ended)
		require.NoError(t, copied)
		require.True(t, must(remote.Mirrored(t.Context(), "shared/nyc/"))(t).Synced)
		require.ErrorIs(t, errOf(remote.Mirrored(t.Context(), "private/")), consensus.ErrDenied)
		require.ErrorContains(t, errOf(fra.Node(2).Admin().WaitGraph(t.Context())), "lock", "a refusal names the kind that was asked for")
	})
}

func TestADeadlockNamesOnlyTheLocksThatItsCallerMayRead(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	for name, export := range map[string]site.Export{"at home": {}, "not exported": {Write: []string{"shared/"}}, "not in the role": sitetest.Everything} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, f *sitetest.Federation) {
				fra := f.Add("fra", 3, 1, site.Export{}, oneVoter(name != "not exported"))
				owner, mutex := fra.Node(0), fra.Node(2).Mutex
				if name != "at home" {
					owner, mutex = f.Add("nyc", 1, 1, export).Node(0), fra.Sites(2).At("nyc").Mutex
				}
				ctx := within(t, time.Minute)
				mine := must(mutex("shared/a").Lock(ctx))(t)
				// The owner holds shared/b and waits for private/c, under which it waits for shared/a.
				for _, pair := range [][2]string{{"private/c", "shared/a"}, {"shared/b", "private/c"}} {
					go func() {
						_ = owner.Mutex(pair[0]).Do(ctx, func(ctx context.Context, _ *lock.Hold) error { // it ends with the test
							return errOf(owner.Mutex(pair[1]).Lock(ctx, lock.WithOwner("label of "+pair[1])))
						})
					}()
					time.Sleep(time.Second)
				}
				var deadlock *lock.DeadlockError
				require.ErrorAs(t, errOf(mutex("shared/b").Lock(mine.Context())), &deadlock)
				var seen []string
				for _, e := range deadlock.Cycle {
					seen = append(seen, e.Lock+":"+e.Waiter.Label)
				}
				require.Equal(t, []string{"shared/b:", "(hidden):", "shared/a:label of shared/a"}, seen)
			})
		})
	}
}
