package nodetest_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
)

// The leader and a client die while thousands of keys are used for the first time.
func TestRI01_EveryKeyLetsThroughAgainWhoeverDiedWithIt(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 5, nodetest.Configure(clients))
		lead := c.Index(c.WaitLeader(t.Context()))
		const keys = 3000
		api := limit.Limit{Rate: 5, Per: 10 * time.Second}
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		var wg sync.WaitGroup
		for i := range 3 {
			l := c.Node([]int{4, 3, (lead + 1) % 3}[i]).Limiter("api", api)
			for part := range 10 {
				wg.Go(func() {
					for k := part; k < keys && ctx.Err() == nil; k += 10 {
						_, _ = l.Allow(ctx, fmt.Sprint(k), 2) // may be cut short: that is the case
					}
				})
			}
		}
		time.Sleep(20 * time.Millisecond)
		c.Crash(lead)
		c.Crash(4)
		wg.Wait()
		time.Sleep(16 * time.Second) // a lease, and the window
		l := c.Node(3).Limiter("api", api)
		for k := range keys {
			r, err := l.Allow(t.Context(), fmt.Sprint(k), 5)
			require.NoError(t, err)
			require.True(t, r.OK, "key %d: %+v", k, r)
		}
	})
}

func TestRI02_ASteadyCallerBelowTheLimitIsNeverRefused(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.New(t, 1).Node(0)
		for begin, i := time.Now(), 0; time.Since(begin) < time.Hour; i++ {
			for _, mode := range []limit.Mode{limit.Leased, limit.Strict} {
				l := n.Limiter("api", limit.Limit{Rate: 10, Per: time.Minute, Mode: mode})
				for key, often := range map[string]int{"every 6 s": 1, "every 12 s": 2} {
					if i%often > 0 {
						continue
					}
					r, err := l.Allow(t.Context(), fmt.Sprint(mode, key), 1)
					require.NoError(t, err)
					require.True(t, r.OK, "%v %s: refused after %v", mode, key, time.Since(begin))
				}
			}
			time.Sleep(6 * time.Second)
		}
	})
}

func TestRI03_FiveNodesHaveOneLimit(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 5)
		var taken, cut atomic.Int64
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		begin := time.Now()
		lead := c.Index(c.WaitLeader(t.Context()))
		alone := (lead + 1) % 5
		var isolated atomic.Bool
		var wg sync.WaitGroup
		for i := range 5 {
			l := c.Node(i).Limiter("api", limit.Limit{Rate: 100})
			wg.Go(func() {
				for ; ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
					if r, _ := l.Allow(ctx, "k", 1); r.OK {
						taken.Add(1)
						if i == alone && isolated.Load() {
							cut.Add(1)
						}
					}
				}
			})
		}
		time.Sleep(5 * time.Second)
		require.Greater(t, float64(taken.Load()), 100*time.Since(begin).Seconds()*0.9, "five nodes that want more than there is get it")
		c.Isolate(alone)
		isolated.Store(true)
		time.Sleep(5 * time.Second)
		require.LessOrEqual(t, cut.Load(), int64(25), "who is cut off has what it had leased, and then nothing")
		c.Isolate(lead)
		time.Sleep(5 * time.Second)
		c.Heal()
		wg.Wait()
		require.LessOrEqual(t, float64(taken.Load()), 100+100*time.Since(begin).Seconds())
		require.Greater(t, float64(taken.Load()), 100*time.Since(begin).Seconds()*0.7)
		t.Logf("%d in %v", taken.Load(), time.Since(begin))
	})
}
