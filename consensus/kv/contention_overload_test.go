package kv_test

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
)

func TestTheTurnsOfAnOverloadedKeyGoToCallersThatStillWait(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3, nodetest.Links(memnet.Rule{Delay: time.Millisecond}))
		m := kv.MapOf[int](c.Node((c.Index(c.WaitLeader(t.Context())) + 1) % 3).KV(""))
		const capacity = 125 // a turn takes 8 ms

		random := rand.New(rand.NewPCG(1, 2))
		var served atomic.Int64
		var wg sync.WaitGroup
		for began := time.Now(); time.Since(began) < 3*time.Second; {
			time.Sleep(time.Duration(random.ExpFloat64() * float64(time.Second) / (3 * capacity)))
			counts := time.Since(began) > time.Second
			wg.Go(func() {
				ctx, disconnect := context.WithCancel(t.Context())
				defer time.AfterFunc(300*time.Millisecond, disconnect).Stop()
				if _, err := m.Update(ctx, "k", func(n *int) error { *n++; return nil }); err == nil && counts {
					served.Add(1)
				}
			})
		}
		wg.Wait()

		require.Greater(t, served.Load(), int64(0.6*2*capacity), "served in two seconds")
	})
}
