package site_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/counter"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/internal/sitetest"
	"github.com/clatter-go/clatter/node/service"
	"github.com/clatter-go/clatter/node/site"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue"
)

func reaches(t testing.TB, s *site.Sites, name string) bool {
	list, _ := s.List(within(t, time.Second))
	return slices.ContainsFunc(list, func(i site.Info) bool { return i.Name == name && i.Reachable })
}

func TestACutLeavesLocalLatencyUnchanged(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc := f.Add("fra", 3, 2, sitetest.Everything), f.Add("nyc", 1, 1, sitetest.Everything)
		f.Settle()
		ctx, n := within(t, time.Hour), fra.Node(0) // a gateway, which also calls the other site
		slowest := func() (d time.Duration) {
			for range 40 {
				began := time.Now()
				must(n.KV("").Put(ctx, "k", nil))(t)
				require.NoError(t, must(n.Mutex("m").Lock(ctx))(t).Unlock(ctx))
				d = max(d, time.Since(began))
				time.Sleep(200 * time.Millisecond)
			}
			return d
		}
		before, remote := slowest(), fra.Sites(0).At("nyc")
		must(remote.KV("").Put(ctx, "k", nil))(t)
		f.Cut(fra.Cluster, nyc.Cluster)
		for range 200 {
			go func() { _, _ = remote.KV("").Put(ctx, "k", make([]byte, 10<<10)) }()
		}
		require.LessOrEqual(t, slowest(), before)
	})
}

func TestACallThatWasNeverSentIsUnreachableAndHasNoEffect(t *testing.T) {
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc, remote := pair(f, sitetest.Everything)
		must(remote.Counter("n").Add(t.Context(), 1))(t)
		f.Cut(fra.Cluster, nyc.Cluster)
		time.Sleep(6 * time.Second)

		began := time.Now()
		_, err := remote.Counter("n").Add(within(t, time.Second), 1)
		require.Equal(t, time.Second, time.Since(began))
		require.ErrorIs(t, err, site.ErrUnreachable)
		require.ErrorIs(t, err, consensus.ErrNoQuorum)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.NotErrorIs(t, err, consensus.ErrUnknown)
		require.ErrorContains(t, err, "none of its gateways answers")

		f.Heal()
		require.EqualValues(t, 2, must(remote.Counter("n").Add(within(t, 15*time.Second), 1))(t))
	})
}

func TestACallThatWasSentIsUnknownAndItsRetryAppliesItOnce(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	for _, lost := range []string{"request", "answer"} {
		t.Run(lost, func(t *testing.T) {
			bubble(t, func(t *testing.T, f *sitetest.Federation) {
				fra, nyc, remote := pair(f, sitetest.Everything)
				must(remote.Counter("n").Add(t.Context(), 1))(t)
				if lost == "request" {
					f.OneWay(fra.Cluster, nyc.Cluster)
				} else {
					f.OneWay(nyc.Cluster, fra.Cluster)
				}
				_, err := remote.Counter("n").Add(within(t, 6*time.Second), 10)
				require.ErrorAs(t, err, new(*consensus.UnknownError))
				require.NotErrorIs(t, err, consensus.ErrNoQuorum)
				_, err = consensus.Retry[int64](within(t, 100*time.Millisecond), err)
				require.ErrorAs(t, err, new(*consensus.UnknownError), "a retry that is not sent is still unknown")

				f.Heal()
				require.EqualValues(t, 11, must(consensus.Retry[int64](within(t, 10*time.Second), err))(t))
				require.EqualValues(t, 11, must(nyc.Node(0).Counter("n").Add(t.Context(), 0))(t))
			})
		})
	}
}

func TestAfterItsSessionOnlyAOnceKeyRecoversAnOutcome(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc, remote := pair(f, sitetest.Everything)
		must(remote.Counter("n").Add(t.Context(), 1))(t)
		f.OneWay(nyc.Cluster, fra.Cluster)
		_, err := remote.Counter("n").Add(within(t, time.Second), 10, counter.OnceKey("order 7"))
		time.Sleep(25 * time.Second)
		f.Heal()
		require.ErrorIs(t, errOf(consensus.Retry[int64](within(t, time.Minute), err)), consensus.ErrOutcomeLost)
		require.EqualValues(t, 11, must(remote.Counter("n").Add(t.Context(), 10, counter.OnceKey("order 7")))(t))
	})
}

func TestACutEndsAHoldBeforeTheSiteFreesIt(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc, remote := pair(f, sitetest.Everything)
		hold := must(remote.Mutex("m").Lock(t.Context()))(t)
		f.Cut(fra.Cluster, nyc.Cluster)
		cut, ended := time.Now(), make(chan time.Duration, 1)
		context.AfterFunc(hold.Context(), func() { ended <- time.Since(cut) })
		next := must(nyc.Node(0).Mutex("m").Lock(within(t, time.Minute)))(t)
		require.InDelta(t, site.SessionTTL*11/10, time.Since(cut), float64(500*time.Millisecond))
		require.LessOrEqual(t, <-ended, site.SessionTTL*9/10)
		require.Greater(t, next.Token(), hold.Token())
	})
}

func TestTasksForASiteThatIsCutOffAreNotBuffered(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc, remote := pair(f, sitetest.Everything)
		q := must(workqueue.Open[int](remote, "q", workqueue.Config{}))(t)
		must(q.Submit(t.Context(), 1))(t)
		f.Cut(fra.Cluster, nyc.Cluster)
		time.Sleep(6 * time.Second)
		require.ErrorIs(t, errOf(q.Submit(within(t, time.Second), 2)), site.ErrUnreachable)

		submitted := make(chan workqueue.TaskID)
		began := time.Now()
		go func() {
			id, err := q.Submit(t.Context(), 3, workqueue.Delay(20*time.Second))
			assert.NoError(t, err)
			submitted <- id
		}()
		time.Sleep(2 * time.Second)
		f.Heal()
		<-submitted
		there := must(workqueue.Open[int](nyc.Node(0), "q", workqueue.Config{}))(t)
		for _, want := range []int{1, 3} {
			r := must(there.Reserve(within(t, time.Minute), time.Minute))(t)
			require.Equal(t, want, r.Payload)
		}
		require.InDelta(t, 20*time.Second, time.Since(began), float64(500*time.Millisecond), "the delay counts from the call")
	})
}

// inUse returns the gateway of s that carries a stream.
func inUse(t testing.TB, s *sitetest.Site) int {
	for i := range 2 {
		if stats, _ := site.GatewayStats(s.Node(i)); stats.InboundStreams+stats.OutboundStreams > 0 {
			return i
		}
	}
	t.Fatalf("no gateway of %s has a stream", s.Name)
	return 0
}

func TestLosingAGatewayCostsNoHoldNoChangeAndNoGrant(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for name, lose := range map[string]func(testing.TB, *sitetest.Site, *sitetest.Site){
		"own crashes": func(t testing.TB, fra, _ *sitetest.Site) { fra.Crash(inUse(t, fra)) },
		"far crashes": func(t testing.TB, _, nyc *sitetest.Site) { nyc.Crash(inUse(t, nyc)) },
		"own stops":   func(t testing.TB, fra, _ *sitetest.Site) { fra.StopGateway(inUse(t, fra)) },
		"far stops":   func(t testing.TB, _, nyc *sitetest.Site) { nyc.StopGateway(inUse(t, nyc)) },
		"own loses the WAN": func(t testing.TB, fra, _ *sitetest.Site) {
			fra.Network().Isolate(fra.GatewayAddr(inUse(t, fra)))
		},
		"far loses its site": func(t testing.TB, _, nyc *sitetest.Site) { nyc.Network().Isolate(nyc.Node(inUse(t, nyc)).Addr()) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, f *sitetest.Federation) {
				fra, nyc := f.Add("fra", 3, 2, site.Export{}), f.Add("nyc", 3, 2, sitetest.Everything)
				f.Settle()
				ctx, remote, there := within(t, 12*time.Second), fra.Sites(2).At("nyc"), nyc.Node(2)
				held, wanted := must(remote.Mutex("held").Lock(ctx))(t), must(there.Mutex("wanted").Lock(ctx))(t)
				var wg sync.WaitGroup
				wg.Go(func() { assert.NoError(t, errOf(remote.Mutex("wanted").Lock(ctx))) })
				var changes []string
				wg.Go(func() {
					for c, err := range remote.KV("w/").Watch(ctx, "") {
						if assert.NoError(t, err); c.Kind == kv.Put {
							if changes = append(changes, c.Entry.Key); c.Entry.Key == "c" {
								return
							}
						}
					}
				})
				time.Sleep(time.Second)
				must(there.KV("w/").Put(ctx, "a", nil))(t)
				time.Sleep(time.Second)

				lose(t, fra, nyc)
				wg.Go(func() { assert.NoError(t, errors.Join(wanted.Unlock(ctx), errOf(there.KV("w/").Put(ctx, "b", nil)))) })
				require.EqualValues(t, 1, must(remote.Counter("n").Add(ctx, 1))(t))
				must(remote.KV("w/").Put(ctx, "c", nil))(t)
				wg.Wait()
				require.Equal(t, []string{"a", "b", "c"}, changes)
				require.True(t, held.Valid())
			})
		})
	}
}

func TestServicesFailOverToTheNearestSiteAndBack(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		export := site.Export{Services: []string{"orders"}}
		fra, ams := f.Add("fra", 1, 1, export), f.Add("ams", 1, 1, site.Export{})
		sfo, nyc := f.Add("sfo", 1, 1, export), f.Add("nyc", 1, 1, export)
		f.SetRoundTrip(fra.Cluster, ams.Cluster, 40*time.Millisecond)
		f.SetRoundTrip(fra.Cluster, sfo.Cluster, 150*time.Millisecond)
		f.Settle()
		time.Sleep(4 * time.Second) // the round trips from before are forgotten
		ctx, registered, catalogs := within(t, time.Hour), map[string]*service.Registration{}, map[string]*service.Catalog{}
		for _, s := range []*sitetest.Site{fra, ams, sfo, nyc} {
			catalogs[s.Name] = service.Open(s.Node(0), service.Config{Site: s.Name, Failover: s.Sites(0).Nearest(), Logger: slog.New(slog.DiscardHandler)})
			registered[s.Name] = must(catalogs[s.Name].Register(ctx, service.Instance{Name: "orders", Addr: "127.0.0.1:80", WANAddr: s.Name + ".test:80"}))(t)
		}
		must(catalogs["nyc"].Register(ctx, service.Instance{Name: "payroll", Addr: "127.0.0.1:81"}))(t)
		picks := func(addr string) func() bool {
			return func() bool {
				in, done, err := catalogs["fra"].Pick(ctx, "orders")
				if err == nil {
					done(nil)
				}
				return in.Addr == addr
			}
		}
		require.True(t, picks("127.0.0.1:80")())
		require.NoError(t, registered["fra"].Drain(ctx, "test"))
		require.True(t, picks("nyc.test:80")(), "ams is nearer, and does not export the service")
		began := time.Now()
		require.True(t, picks("nyc.test:80")())
		require.Zero(t, time.Since(began), "later picks need no network")
		require.Equal(t, []string{"orders"}, must(fra.Sites(0).At("nyc").Services().Names(ctx))(t))
		require.False(t, must(catalogs["fra"].Exists(ctx, "payroll"))(t))

		f.Cut(fra.Cluster, nyc.Cluster)
		require.Greater(t, until(t, 5500*time.Millisecond, "failover to sfo", picks("sfo.test:80")), 4*time.Second)
		f.Heal()
		until(t, 10*time.Second, "back to nyc", picks("nyc.test:80"))
		require.NoError(t, registered["nyc"].Drain(ctx, "test"))
		until(t, 5*time.Second, "nyc has no healthy instance", picks("sfo.test:80"))
		require.NoError(t, registered["fra"].Undrain(ctx))
		require.True(t, picks("127.0.0.1:80")())
	})
}

func TestARefoundedSiteEndsItsRemoteAndANewOneAcceptsIt(t *testing.T) {
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc, old := pair(f, sitetest.Everything)
		ctx := within(t, time.Minute)
		hold := must(old.Mutex("m").Lock(ctx))(t)
		require.Empty(t, must(old.Services().Lookup(ctx, "orders"))(t))
		watchEnd := make(chan error, 1)
		go func() {
			for _, err := range old.KV("").Watch(ctx, "") {
				if err != nil {
					watchEnd <- err
				}
			}
		}()
		nyc.Crash(0)
		began := time.Now()
		nyc = f.Add("nyc", 1, 1, sitetest.Everything)
		// It has the same session id as the old hold, so a renewal through the old Remote would be for it.
		must(nyc.Node(0).Mutex("m").Lock(ctx))(t)

		_, err := old.KV("").Put(ctx, "k", nil)
		require.ErrorIs(t, err, site.ErrSiteChanged)
		require.ErrorIs(t, err, consensus.ErrOutcomeLost, "it was sent to the old cluster")
		require.ErrorIs(t, <-watchEnd, site.ErrSiteChanged)
		<-hold.Context().Done()
		require.Less(t, time.Since(began), 10*time.Second, "the hold ends before its lease")
		synctest.Wait()
		require.ErrorIs(t, errOf(old.Mutex("m").Lock(ctx)), site.ErrSiteChanged)
		require.ErrorIs(t, errOf(old.Services().Lookup(ctx, "orders")), site.ErrSiteChanged)

		fresh := fra.Sites(0).At("nyc")
		require.ErrorIs(t, errOf(fresh.KV("").Get(ctx, "k")), kv.ErrNotFound)
		require.ErrorIs(t, errOf(fresh.Mutex("m").TryLock(ctx)), lock.ErrLocked)
	})
}

func TestCallsAreRefusedWhileTwoClustersClaimOneName(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, _, remote := pair(f, sitetest.Everything)
		must(remote.KV("").Put(t.Context(), "k", nil))(t)
		impostor := f.Add("nyc", 2, 0, sitetest.Everything)
		impostor.StartGateway(1)
		until(t, 5*time.Second, "a conflict", func() bool { return must(fra.Sites(0).List(t.Context()))(t)[1].Conflict })
		time.Sleep(time.Second)
		_, err := remote.KV("").Put(within(t, time.Second), "k", nil)
		require.ErrorIs(t, err, site.ErrUnreachable)
		require.ErrorContains(t, err, "two different clusters claim this name")
		impostor.StopGateway(1)
		must(remote.KV("").Get(within(t, 10*time.Second), "k"))(t)
	})
}

func TestLargeValuesCrossASlowAndDistantLink(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc, remote := pair(f, sitetest.Everything)
		link := memnet.Rule{Delay: 300 * time.Millisecond, Rate: 100_000}
		f.SetLink(fra.Cluster, nyc.Cluster, link)
		f.SetLink(nyc.Cluster, fra.Cluster, link)
		ctx, value := within(t, 2*time.Minute), make([]byte, 250<<10)
		hold := must(remote.Mutex("m").Lock(ctx))(t)
		must(remote.KV("").Put(ctx, "k", value))(t)
		require.Equal(t, value, must(remote.KV("").Get(ctx, "k"))(t).Value)
		require.True(t, hold.Valid())
	})
}

func TestASlowWatcherDelaysNoCallAndMissesNothing(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		_, nyc, remote := pair(f, sitetest.Everything)
		ctx, release, keys := within(t, time.Minute), make(chan struct{}), make(chan string, 32)
		go func() {
			for c, err := range remote.KV("").Watch(ctx, "k") {
				if err == nil && c.Kind == kv.Put {
					<-release
					keys <- c.Entry.Key
				}
			}
		}()
		time.Sleep(time.Second)
		before, _ := site.GatewayStats(nyc.Node(0))
		for i := range cap(keys) { // three times the window
			must(nyc.Node(0).KV("").Put(ctx, fmt.Sprint("k", i), make([]byte, 100<<10)))(t)
		}
		time.Sleep(3 * time.Second)
		require.ErrorIs(t, errOf(remote.KV("").Get(within(t, 100*time.Millisecond), "other")), kv.ErrNotFound)
		close(release)
		for i := range cap(keys) {
			require.Equal(t, fmt.Sprint("k", i), <-keys)
		}
		stats, _ := site.GatewayStats(nyc.Node(0))
		require.Equal(t, before.Executed+1, stats.Executed, "the watch was not started again")
	})
}
