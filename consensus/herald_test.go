package consensus

import (
	"iter"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/machine"
)

// Ways to break it: no timer for a notice, a read that releases none, a hub that says nothing of its
// watchers, a follower that never says it has none.
func TestAFollowerHearsOfACommitAtOnceOnlyIfSomebodyWaitsThere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(_ int, cfg *Config) { cfg.Pace = LAN })
		defer c.stop()
		lead := c.leader()
		follower := c.others(lead)[0]
		// The median, because now and then a heartbeat comes in between.
		lag := func(meanwhile func()) time.Duration {
			var lags []time.Duration
			for range 21 {
				time.Sleep(17 * time.Millisecond)
				require.NoError(t, lead.put(t.Context(), "k", "v"))
				began, index := time.Now(), lead.replica().applied.Load()
				meanwhile()
				for synctest.Wait(); follower.replica().applied.Load() < index; synctest.Wait() {
					time.Sleep(linger / 20)
				}
				lags = append(lags, time.Since(began))
			}
			slices.Sort(lags)
			return lags[len(lags)/2]
		}
		require.InDelta(t, linger, lag(func() {}), float64(linger/4))
		require.Less(t, lag(func() {
			_, err := follower.get(t.Context(), "k")
			require.NoError(t, err)
		}), linger/2)

		next, stop := iter.Pull2(follower.engine.Client().Watch(t.Context(), machine.TopicKeys, "other", 0))
		defer stop()
		next()
		require.Less(t, lag(func() {}), linger/2)
		stop()
		require.InDelta(t, linger, lag(func() {}), float64(linger/4))
	})
}
