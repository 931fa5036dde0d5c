package site_test

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/sitetest"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/site"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue"
)

func TestALockInAnotherSiteOutlastsBulkDataInBothDirections(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc, remote := pair(f, site.Export{Write: []string{site.All}})
		slow := memnet.Rule{Delay: 20 * time.Millisecond, Rate: 200_000}
		f.SetLink(fra.Cluster, nyc.Cluster, slow)
		f.SetLink(nyc.Cluster, fra.Cluster, slow)
		kept := must(remote.Mutex("kept").Lock(t.Context()))(t)
		guard := must(remote.Mutex("guard").Lock(t.Context()))(t)
		var wg sync.WaitGroup
		const values = 20
		for i := range values {
			wg.Go(func() {
				assert.NoError(t, errOf(remote.KV("").Put(t.Context(), fmt.Sprint(i), make([]byte, 128<<10), kv.Guard(guard))))
			})
		}
		time.Sleep(time.Second)
		other := must(remote.Mutex("other").Lock(within(t, 3*time.Second)))(t)
		require.NoError(t, other.Unlock(within(t, 3*time.Second)))
		wg.Wait()
		for i := range values {
			wg.Go(func() { assert.NoError(t, errOf(remote.KV("").Get(t.Context(), fmt.Sprint(i)))) })
		}
		wg.Wait()
		require.NoError(t, context.Cause(kept.Context()))
	})
}

func TestOverloadOfTheLinkToASiteCostsOnlyTheExcess(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	const size, rate = 4000, 250_000
	value := make([]byte, size)

	for name, call := range map[string]func(context.Context, *kv.KV) error{
		"writes": func(ctx context.Context, store *kv.KV) error { return errOf(store.Put(ctx, "k", value)) },
		"reads":  func(ctx context.Context, store *kv.KV) error { return errOf(store.Get(ctx, "k")) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, f *sitetest.Federation) {
				fra, nyc, remote := pair(f, site.Export{Write: []string{site.All}})
				must(remote.KV("").Put(t.Context(), "k", value))(t)
				f.SetLink(fra.Cluster, nyc.Cluster, memnet.Rule{Delay: 20 * time.Millisecond, Rate: rate})
				f.SetLink(nyc.Cluster, fra.Cluster, memnet.Rule{Delay: 20 * time.Millisecond, Rate: rate})

				const measured = 10 * time.Second
				var wg sync.WaitGroup
				var good atomic.Int64
				for from := time.Now().Add(4 * time.Second); time.Since(from) < measured; time.Sleep(time.Second * size / rate / 3) {
					wg.Go(func() {
						if call(within(t, time.Second), remote.KV("")) == nil && time.Since(from) > 0 && time.Since(from) < measured {
							good.Add(1)
						}
					})
				}
				wg.Wait()

				share := float64(good.Load()) * size / rate / measured.Seconds()
				t.Logf("at 3 times the capacity, %.2f of it succeeds in time", share)
				require.Greater(t, share, 0.6)
			})
		})
	}
}

func TestMoreCallsThanASessionHasRoomForGoToASite(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc, remote := pair(f, site.Export{Write: []string{site.All}})
		f.SetLink(fra.Cluster, nyc.Cluster, memnet.Rule{Delay: 40 * time.Millisecond})

		const calls = 9000 // which is also more than a gateway takes at once
		errs := make([]error, calls)
		var wg sync.WaitGroup
		for i := range errs {
			wg.Go(func() { errs[i] = errOf(remote.Counter("n").Add(t.Context(), 1)) })
		}
		wg.Wait()

		require.NoError(t, cmp.Or(errs...))
		require.EqualValues(t, calls, must(remote.Counter("n").Add(t.Context(), 0))(t))
	})
}

func TestWritesToASiteRecoverFromALostQuorumWhileTheyKeepArriving(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		lan := nodetest.Configure(func(_ int, c *node.Config) { c.Pace, c.SessionTTL = node.LAN, 10*time.Second })
		fra := f.Add("fra", 1, 1, site.Export{}, lan)
		nyc := f.Add("nyc", 3, 2, sitetest.Everything, lan, nodetest.Links(memnet.Rule{Delay: 2 * time.Millisecond}))
		f.Settle()
		f.SetRoundTrip(fra.Cluster, nyc.Cluster, 40*time.Millisecond)
		store, value := fra.Sites(0).At("nyc").KV(""), make([]byte, 1000)
		must(store.Put(t.Context(), "k", value))(t)

		// Afterwards the site commits more slowly than the callers have learned.
		time.AfterFunc(time.Second, func() {
			nyc.Partition([]int{0}, []int{1}, []int{2})
			nyc.SetLinks(memnet.Rule{Delay: 40 * time.Millisecond})
		})
		time.AfterFunc(4*time.Second, nyc.Heal)

		const rate, recovered = 1000, 15
		errs := make([]error, rate*(recovered+1))
		var wg sync.WaitGroup
		for i := range errs {
			time.Sleep(time.Second / rate)
			wg.Go(func() { errs[i] = errOf(store.Put(within(t, time.Second), "k", value)) })
		}
		wg.Wait()
		require.NoError(t, cmp.Or(errs[rate*recovered:]...))

		// A gate that learns nothing from abandoned calls serves nobody in these seconds.
		early := errs[5*rate : 8*rate]
		served := slices.DeleteFunc(slices.Clone(early), func(err error) bool { return err != nil })
		require.Greater(t, len(served), len(early)/10)
	})
}

func TestCallsToASiteWithATightDeadlineRecoverFromAStall(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc, remote := pair(f, sitetest.Everything)
		f.SetRoundTrip(fra.Cluster, nyc.Cluster, 80*time.Millisecond)
		q := must(workqueue.Open[int](remote, "q", workqueue.Config{}))(t)
		must(q.Submit(t.Context(), 0))(t)
		time.AfterFunc(time.Second, func() { f.SetRoundTrip(fra.Cluster, nyc.Cluster, 500*time.Millisecond) })
		time.AfterFunc(1300*time.Millisecond, func() { f.SetRoundTrip(fra.Cluster, nyc.Cluster, 80*time.Millisecond) })

		const rate, recovered = 200, 7
		errs := make([]error, rate*(recovered+1))
		var wg sync.WaitGroup
		for i := range errs {
			time.Sleep(time.Second / rate)
			wg.Go(func() { errs[i] = errOf(q.Submit(within(t, 158*time.Millisecond), i)) })
		}
		wg.Wait()
		require.NoError(t, cmp.Or(errs[rate*recovered:]...))
	})
}

func TestAReleaseInAnotherSiteFollowsTheHeldWritesThatItGuards(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc, remote := pair(f, site.Export{Write: []string{site.All}})
		f.SetLink(fra.Cluster, nyc.Cluster, memnet.Rule{Delay: 20 * time.Millisecond})
		hold := must(remote.Mutex("guard").Lock(t.Context()))(t)
		guarded := kv.Guard(hold)

		var wg sync.WaitGroup
		defer wg.Wait()
		for range 4 { // more than the window takes
			wg.Go(func() { _, _ = remote.KV("").Put(t.Context(), "k", make([]byte, 100<<10), guarded) })
		}
		time.Sleep(time.Millisecond)

		require.NoError(t, hold.Unlock(within(t, 5*time.Second)))
	})
}
