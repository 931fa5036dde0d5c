package consensus

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/transport/memnet"
)

func TestACallerIsSentOnToTheNewLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 4, func(i int, cfg *Config) { cfg.Expect, cfg.NonVoter = 3, i == 3 })
		defer c.stop()
		ctx, cancel := within(60 * time.Second)
		defer cancel()
		outsider := c.nodes[3]
		require.NoError(t, outsider.put(ctx, "a", "1"))
		old := c.leader()
		require.NoError(t, old.engine.Resign(ctx))
		began := time.Now()
		require.NoError(t, outsider.put(ctx, "b", "2"))
		require.Less(t, time.Since(began), 50*time.Millisecond, "the old leader said who the new one is")

		outsider.engine.Client().compass.learn(1000, old.cfg.Name)
		l := c.leader()
		c.net.Isolate(l.addr)
		time.Sleep(time.Second)
		c.net.Heal()
		require.NoError(t, outsider.put(ctx, "c", "3"), "a wrong hint costs time and nothing else")
	})
}

// A node without a replica knows who leads by what it is told. Its link would end as soon as the
// hint is looked at: on a long way before any answer is here.
func TestALeaderOfAnotherClusterOfTheNameIsNotFollowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 4, func(i int, cfg *Config) { cfg.Expect, cfg.NonVoter, cfg.Pace = 3, i == 3, WAN })
		defer c.stop()
		lead, n := c.leader(), c.nodes[3]
		require.NoError(t, n.put(t.Context(), "k", "v"))
		c.board.put("stranger", func(p *Peer) {
			*p = Peer{Name: "stranger", Announcement: Announcement{Phase: PhaseFormed, Cluster: 1, Leader: true, Voter: true, Term: 1000}}
		})
		c.net.SetAll(memnet.Rule{Delay: 100 * time.Millisecond})
		n.engine.Client().Break() // it looks for the leader again
		for range 10 {
			ctx, cancel := within(5 * time.Second)
			defer cancel()
			require.NoError(t, n.put(ctx, "k", "v"))
			time.Sleep(time.Second)
		}
		require.Equal(t, lead.cfg.Name, n.engine.Status().Leader)
	})
}

// The name of a voter that lost its directory may be that of a node of another cluster by now.
func TestNobodyOfAnotherClusterIsAskedWhoLeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(_ int, cfg *Config) { cfg.ReplaceAfter = time.Hour })
		defer c.stop()
		lead := c.leader()
		require.NoError(t, lead.put(t.Context(), "k", "v"))
		n, asks := c.others(lead)[0], c.others(lead)[1]
		n.stop()
		n.cluster, n.cfg.FS, n.cfg.Expect = c.apart(), vfs.NewMem(), 1
		for range 5 { // each start is a term
			n.start()
			require.NoError(t, n.engine.Ready(t.Context()))
			n.stop()
		}
		n.start()
		require.NoError(t, n.engine.Ready(t.Context()))
		asks.engine.Client().askWhoLeads(t.Context(), "")
		_, leader, _ := asks.engine.Client().compass.read()
		require.Equal(t, lead.cfg.Name, leader)
	})
}
