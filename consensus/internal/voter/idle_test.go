package voter_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/enginetest"
	"github.com/clatter-go/clatter/consensus/internal/voter"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// Nothing is to be done between two heartbeats, so nobody wakes up for the ticks between them.
func TestAnIdleVoterSleepsBetweenHeartbeats(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 3, func(_ int, cfg *config.Config) { cfg.Pace = config.LAN })
		defer c.Stop()
		c.Leader()
		time.Sleep(10 * time.Second)
		const seconds = 10
		woken := make([]int, len(c.Nodes))
		last := make([]*voter.View, len(c.Nodes)) // there is a new one after each tick that was taken
		for range seconds * 1000 {
			time.Sleep(time.Millisecond)
			synctest.Wait()
			for i, n := range c.Nodes {
				if now := n.Replica().View().Load(); now != last[i] {
					woken[i], last[i] = woken[i]+1, now
				}
			}
		}
		heartbeats := seconds * int(time.Second/config.LAN.Tick) / config.LAN.Heartbeat
		for _, n := range woken {
			require.Less(t, n, 2*heartbeats, "%d heartbeats and %d ticks are in that time", heartbeats, seconds*int(time.Second/config.LAN.Tick))
		}
	})
}

// Ticks that are slept through count all the same: a leader is called lost an election timeout
// after its last word, give or take a heartbeat.
func TestAnIdleFollowerCallsItsLeaderLostInTime(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 3, func(_ int, cfg *config.Config) { cfg.Pace = config.LAN })
		defer c.Stop()
		for i := range 8 {
			lead := c.Leader()
			time.Sleep(5*time.Second + time.Duration(i)*7*time.Millisecond) // at another moment between two heartbeats
			c.Net.Isolate(lead.Addr)
			began := time.Now()
			for c.Others(lead)[0].Replica().View().Load().Leader() == lead.Replica().ID() &&
				c.Others(lead)[1].Replica().View().Load().Leader() == lead.Replica().ID() {
				time.Sleep(time.Millisecond)
			}
			took := time.Since(began)
			require.GreaterOrEqual(t, took, config.LAN.ElectionTimeout()-time.Duration(config.LAN.Heartbeat+1)*config.LAN.Tick)
			require.LessOrEqual(t, took, 2*config.LAN.ElectionTimeout()+2*config.LAN.Tick)
			c.Net.Heal()
			time.Sleep(5 * time.Second)
		}
	})
}
