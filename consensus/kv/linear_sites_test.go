package kv_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/history"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/site"
)

func TestRegistersOfAnotherSiteAreLinearizable(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	var log history.Log[access, seen]
	synctest.Test(t, func(t *testing.T) {
		w := nodetest.NewWAN(t)
		fra, nyc := w.Cluster(3), w.Cluster(3)
		w.SetRoundTrip(fra, nyc, 40*time.Millisecond)
		names := map[*nodetest.Cluster]string{fra: "fra", nyc: "nyc"}
		serve := func(c *nodetest.Cluster, i int) {
			n, cfg := c.Node(i), site.Config{
				Site: names[c], Listen: c.GatewayAddr(i), Join: []string{fra.GatewayAddr(0), nyc.GatewayAddr(1)}, Export: site.Export{Write: []string{"k"}},
			}
			go func() { _ = site.Serve(t.Context(), n, cfg) }() // it ends with its node
		}
		for i := range 2 {
			serve(fra, i)
			serve(nyc, i)
		}
		remote := site.Open(fra.Node(2)).At("nyc")
		_, err := remote.KV("").Put(t.Context(), "k", nil)
		require.NoError(t, err)

		var over atomic.Bool
		var wg sync.WaitGroup
		began := time.Now()
		for caller, keys := range []*kv.KV{remote.KV(""), remote.KV(""), nyc.Node(2).KV("")} {
			wg.Go(func() {
				me := &client{t: t, log: &log, name: string(rune('a' + caller)), rng: rand.New(rand.NewPCG(1, uint64(caller)))}
				for !over.Load() {
					me.pause()
					me.access(keys, fmt.Sprint("k", int(time.Since(began)/time.Second)))
				}
			})
		}
		crash := func(c *nodetest.Cluster, i int) {
			c.Crash(i)
			time.Sleep(3 * time.Second)
			c.Restart(i)
			serve(c, i)
		}
		for _, fault := range []func(){
			func() { crash(fra, 0) }, func() { crash(nyc, 0) }, func() { w.OneWay(fra, nyc); time.Sleep(time.Second) },
			func() { crash(fra, 1) }, func() { crash(nyc, 1) }, func() { w.OneWay(nyc, fra); time.Sleep(time.Second) },
			func() { w.Cut(fra, nyc); time.Sleep(6 * time.Second) },
		} {
			fault()
			w.Heal()
			time.Sleep(3 * time.Second)
		}
		over.Store(true)
		wg.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		_, err = remote.KV("").Put(ctx, "k", nil)
		require.NoError(t, err, "the history would pass with the local caller alone")
	})
	require.NoError(t, history.Search(&log, history.MaxSteps, "", register))
}
