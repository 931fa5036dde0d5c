package consensus

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// Nothing is to be done between two heartbeats, so nobody wakes up for the ticks between them.
func TestAnIdleVoterSleepsBetweenHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(_ int, cfg *Config) { cfg.Pace = LAN })
		defer c.stop()
		c.leader()
		time.Sleep(10 * time.Second)
		const seconds = 10
		woken := make([]int, len(c.nodes))
		last := make([]*view, len(c.nodes)) // there is a new one after each tick that was taken
		for range seconds * 1000 {
			time.Sleep(time.Millisecond)
			synctest.Wait()
			for i, n := range c.nodes {
				if now := n.replica().view.Load(); now != last[i] {
					woken[i], last[i] = woken[i]+1, now
				}
			}
		}
		heartbeats := seconds * int(time.Second/LAN.Tick) / LAN.Heartbeat
		for _, n := range woken {
			require.Less(t, n, 2*heartbeats, "%d heartbeats and %d ticks are in that time", heartbeats, seconds*int(time.Second/LAN.Tick))
		}
	})
}

// Ticks that are slept through count all the same: a leader is called lost an election timeout
// after its last word, give or take a heartbeat.
func TestAnIdleFollowerCallsItsLeaderLostInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(_ int, cfg *Config) { cfg.Pace = LAN })
		defer c.stop()
		for i := range 8 {
			lead := c.leader()
			time.Sleep(5*time.Second + time.Duration(i)*7*time.Millisecond) // at another moment between two heartbeats
			c.net.Isolate(lead.addr)
			began := time.Now()
			for c.others(lead)[0].replica().view.Load().leader == lead.replica().ID() &&
				c.others(lead)[1].replica().view.Load().leader == lead.replica().ID() {
				time.Sleep(time.Millisecond)
			}
			took := time.Since(began)
			require.GreaterOrEqual(t, took, LAN.election()-time.Duration(LAN.Heartbeat+1)*LAN.Tick)
			require.LessOrEqual(t, took, 2*LAN.election()+2*LAN.Tick)
			c.net.Heal()
			time.Sleep(5 * time.Second)
		}
	})
}
