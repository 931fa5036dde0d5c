package bootstrap_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/enginetest"
)

// rosterWithMember also lists a member of another cluster, which does not answer.
type rosterWithMember struct {
	config.Roster
	dead *atomic.Bool
}

func (r rosterWithMember) Peers() []config.Peer {
	member := config.Announcement{RaftID: 99, Phase: config.PhaseFormed, Cluster: 7}
	return append(r.Roster.Peers(), config.Peer{Name: "member", Dead: r.dead.Load(), Announcement: member})
}

func TestANodeThatSeesAClusterRefusesAProposerThatDoesNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var dead atomic.Bool
		c := enginetest.New(t, 3, func(i int, cfg *config.Config) {
			if i == 0 {
				cfg.Expect = 0 // until it has its roster
			}
		})
		defer c.Stop()
		first := c.Nodes[0]
		first.Stop()
		first.Config.Expect, first.WrapRoster = 3, func(r config.Roster) config.Roster { return rosterWithMember{r, &dead} }
		first.Start()
		time.Sleep(10 * time.Second)
		for _, n := range c.Nodes {
			require.Nil(t, n.Founder().Genesis())
		}
		dead.Store(true)
		time.Sleep(10 * time.Second)
		for _, n := range c.Nodes {
			require.NotNil(t, n.Founder().Genesis())
		}
	})
}
