package limit_test

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
)

func TestWaitGivesTheTokensToCallersThatStillWait(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for _, mode := range modes {
		synctest.Test(t, func(t *testing.T) {
			c := nodetest.New(t, 3, nodetest.Links(memnet.Rule{Delay: time.Millisecond}))
			follower := c.Node((c.Index(c.WaitLeader(t.Context())) + 1) % 3)
			const rate = 100
			l := follower.Limiter("api", limit.Limit{Rate: rate, Burst: 20, Mode: mode})

			random := rand.New(rand.NewPCG(1, 2))
			var served atomic.Int64
			var wg sync.WaitGroup
			for began := time.Now(); time.Since(began) < 3*time.Second; {
				time.Sleep(time.Duration(random.ExpFloat64() * float64(time.Second) / (5 * rate)))
				counts := time.Since(began) > time.Second
				wg.Go(func() {
					ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
					defer cancel()
					if l.Wait(ctx, "k", 1) == nil && counts {
						served.Add(1)
					}
				})
			}
			wg.Wait()

			require.Greater(t, served.Load(), int64(0.7*2*rate), "%v: served in two seconds", mode)
		})
	}
}
