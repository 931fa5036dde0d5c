package client_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/enginetest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/transport/memnet"
)

func TestACallerIsSentOnToTheNewLeader(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 4, func(i int, cfg *config.Config) { cfg.Expect, cfg.NonVoter = 3, i == 3 })
		defer c.Stop()
		ctx, cancel := enginetest.Within(60 * time.Second)
		defer cancel()
		outsider := c.Nodes[3]
		require.NoError(t, outsider.Put(ctx, "a", "1"))
		old := c.Leader()
		require.NoError(t, old.Engine.Resign(ctx))
		began := time.Now()
		require.NoError(t, outsider.Put(ctx, "b", "2"))
		require.Less(t, time.Since(began), 50*time.Millisecond, "the old leader said who the new one is")

		outsider.Engine.Client().Compass().Learn(1000, old.Config.Name)
		l := c.Leader()
		c.Net.Isolate(l.Addr)
		time.Sleep(time.Second)
		c.Net.Heal()
		require.NoError(t, outsider.Put(ctx, "c", "3"), "a wrong hint costs time and nothing else")
	})
}

// A node without a replica knows who leads by what it is told. Its link would end as soon as the
// hint is looked at: on a long way before any answer is here.
func TestALeaderOfAnotherClusterOfTheNameIsNotFollowed(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 4, func(i int, cfg *config.Config) { cfg.Expect, cfg.NonVoter, cfg.Pace = 3, i == 3, config.WAN })
		defer c.Stop()
		lead, n := c.Leader(), c.Nodes[3]
		require.NoError(t, n.Put(t.Context(), "k", "v"))
		c.Gossip.Update("stranger", func(p *config.Peer) {
			*p = config.Peer{Name: "stranger", Announcement: config.Announcement{Phase: config.PhaseFormed, Cluster: 1, Leader: true, Voter: true, Term: 1000}}
		})
		c.Net.SetAll(memnet.Rule{Delay: 100 * time.Millisecond})
		n.Engine.Client().Break() // it looks for the leader again
		for range 10 {
			ctx, cancel := enginetest.Within(5 * time.Second)
			defer cancel()
			require.NoError(t, n.Put(ctx, "k", "v"))
			time.Sleep(time.Second)
		}
		require.Equal(t, lead.Config.Name, n.Engine.Status().Leader)
	})
}

// The name of a voter that lost its directory may be that of a node of another cluster by now.
func TestNobodyOfAnotherClusterIsAskedWhoLeads(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 3, func(_ int, cfg *config.Config) { cfg.ReplaceAfter = time.Hour })
		defer c.Stop()
		lead := c.Leader()
		require.NoError(t, lead.Put(t.Context(), "k", "v"))
		n, asks := c.Others(lead)[0], c.Others(lead)[1]
		n.Stop()
		n.Cluster, n.Config.FS, n.Config.Expect = c.Apart(), vfs.NewMem(), 1
		for range 5 { // each start is a term
			n.Start()
			require.NoError(t, n.Engine.Ready(t.Context()))
			n.Stop()
		}
		n.Start()
		require.NoError(t, n.Engine.Ready(t.Context()))
		asks.Engine.Client().AskWhoLeads(t.Context(), "")
		_, leader, _ := asks.Engine.Client().Compass().Read()
		require.Equal(t, lead.Config.Name, leader)
	})
}
