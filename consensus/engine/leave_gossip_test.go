package engine_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/enginetest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
)

// After a partition, Raft works again seconds before gossip withdraws its verdicts.
func TestALeavingVoterGivesUpItsVoteWhileGossipIsStale(t *testing.T) {
	testsize.Large(t)
	for _, c := range []struct {
		nodes int
		dir   string
	}{{2, ""}, {3, ""}, {4, "data"}} {
		t.Run(fmt.Sprintf("%d nodes, Dir %q", c.nodes, c.dir), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := enginetest.New(t, c.nodes, func(_ int, cfg *config.Config) {
					cfg.Dir, cfg.FS, cfg.Standbys, cfg.FoundAlone = c.dir, nil, 1, true
					if c.dir != "" {
						cfg.FS = vfs.NewMem()
					}
				})
				defer cluster.Stop()
				time.Sleep(8 * time.Second)
				leader := cluster.Leader()
				for _, n := range cluster.Nodes {
					cluster.Gossip.Update(n.Config.Name, func(p *config.Peer) { p.Dead = n != leader })
				}
				ctx, cancel := enginetest.Within(20 * time.Second)
				defer cancel()
				leader.Engine.BeginLeave(false)
				require.NoError(t, leader.Engine.Leave(ctx))
				leader.Kill()
				for _, n := range cluster.Nodes {
					if n != leader {
						require.NoError(t, n.Put(ctx, "k", "v"))
					}
				}
				require.NotContains(t, cluster.Leader().Engine.Status().Voters, leader.Config.Name)
			})
		})
	}
}
