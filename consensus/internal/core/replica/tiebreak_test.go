package replica

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"
)

// leaderless returns three voters of which the leader, 1, is gone. The others know that.
func leaderless(t *testing.T) *cluster {
	c := newCluster(t, 3)
	c.elect(1)
	c.cut[1] = true
	for _, id := range []uint64{2, 3} {
		require.NoError(t, c.nodes[id].raw.ForgetLeader())
	}
	c.settle()
	return c
}

func TestTwoVotersThatCampaignTogetherElectOneAtOnce(t *testing.T) {
	c := leaderless(t)
	term := c.nodes[2].Term()
	c.nodes[2].Campaign()
	c.nodes[3].Campaign()
	for range 10 { // the messages of each round cross
		for _, m := range append(c.nodes[2].turn(), c.nodes[3].turn()...) {
			if !c.cut[m.GetTo()] {
				c.bring(m)
			}
		}
	}
	require.True(t, c.nodes[2].Serving())
	require.Equal(t, term+1, c.nodes[3].Term())
}

func TestAVoterWhoseCampaignFailedSoonVotesForAnother(t *testing.T) {
	c := leaderless(t)
	c.lose = func(m *raftpb.Message) bool { return m.GetType() == raftpb.MsgPreVote && m.GetFrom() == 2 }
	c.nodes[2].Campaign()
	c.settle()
	c.pass(tieTicks * 20 * ms)
	c.elect(3)
}
