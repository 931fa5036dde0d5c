package voter_test

import (
	"iter"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/enginetest"
	"github.com/clatter-go/clatter/consensus/internal/voter"
	"github.com/clatter-go/clatter/internal/command"
)

// Ways to break it: no timer for a notice, a read that releases none, a hub that says nothing of its
// watchers, a follower that never says it has none.
func TestAFollowerHearsOfACommitAtOnceOnlyIfSomebodyWaitsThere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 3, func(_ int, cfg *config.Config) { cfg.Pace = config.LAN })
		defer c.Stop()
		lead := c.Leader()
		follower := c.Others(lead)[0]
		// The median, because now and then a heartbeat comes in between.
		lag := func(meanwhile func()) time.Duration {
			var lags []time.Duration
			for range 21 {
				time.Sleep(17 * time.Millisecond)
				require.NoError(t, lead.Put(t.Context(), "k", "v"))
				began, index := time.Now(), lead.Replica().Applied().Load()
				meanwhile()
				for synctest.Wait(); follower.Replica().Applied().Load() < index; synctest.Wait() {
					time.Sleep(voter.Linger / 20)
				}
				lags = append(lags, time.Since(began))
			}
			slices.Sort(lags)
			return lags[len(lags)/2]
		}
		require.InDelta(t, voter.Linger, lag(func() {}), float64(voter.Linger/4))
		require.Less(t, lag(func() {
			_, err := follower.Get(t.Context(), "k")
			require.NoError(t, err)
		}), voter.Linger/2)

		next, stop := iter.Pull2(follower.Engine.Client().Watch(t.Context(), command.TopicKeys, "other", 0))
		defer stop()
		next()
		require.Less(t, lag(func() {}), voter.Linger/2)
		stop()
		require.InDelta(t, voter.Linger, lag(func() {}), float64(voter.Linger/4))
	})
}
