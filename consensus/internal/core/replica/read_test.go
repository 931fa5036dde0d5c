package replica

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"
)

// Ways to break it, each of which one of these sees: no look at the witness's term, at the leader's own
// role, at the number of voters, at who of the two is a voter, at a joint group; voters that never change.

// ask returns what a follower sends for a read round.
func (n *node) ask() *raftpb.Message {
	n.ReadIndex([]byte("r"))
	sent := n.turn()
	require.Len(n.cluster.t, sent, 1)
	return sent[0]
}

// answersAtOnce reports whether a read round is confirmed without a word of anybody else.
func (n *node) answersAtOnce(ask *raftpb.Message) (answered bool) {
	require.NoError(n.cluster.t, n.Step(ask))
	for _, m := range n.turn() {
		answered = answered || m.GetType() == raftpb.MsgReadIndexResp
	}
	return answered
}

func TestAFollowerOfThreeReadsInOneRoundTrip(t *testing.T) {
	c := newCluster(t, 3)
	leader := c.elect(1)
	c.cut[2] = true
	leader.open("a", 1<<40)
	require.NoError(t, leader.Step(c.nodes[2].ask()))
	sent := leader.turn()
	require.Len(t, sent, 1)
	c.bring(sent[0])
	c.nodes[2].turn()
	require.Equal(t, leader.m.Applied(), c.nodes[2].reads[0].Index, "with what it has missed")
}

func TestTwoOfMoreThanThreeConfirmNoRead(t *testing.T) {
	for _, voters := range []int{4, 5} {
		c := newCluster(t, voters)
		require.False(t, c.elect(1).answersAtOnce(c.nodes[2].ask()))
	}
}

func TestWhoHasSeenALaterTermIsNoWitness(t *testing.T) {
	c := newCluster(t, 3)
	deposed := c.elect(1)
	deposed.Transfer(2)
	c.lose = func(m *raftpb.Message) bool { return m.GetTo() == 1 }
	c.settle()
	c.nodes[2].open("a", 1<<40)
	require.True(t, deposed.Serving(), "it has not heard of it")
	ask := c.nodes[3].ask()
	ask.To = new(deposed.id)
	require.False(t, deposed.answersAtOnce(ask))
	ask.LogTerm = nil
	require.False(t, deposed.answersAtOnce(ask), "nor is who names no term")
}

func TestALeaderThatWasDeposedInThisTurnConfirmsNoRead(t *testing.T) {
	c := newCluster(t, 3)
	deposed := c.elect(1)
	ask := c.nodes[3].ask()
	require.NoError(t, deposed.Step(&raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), From: new(uint64(2)), To: new(uint64(1)), Term: new(deposed.Term() + 1)}))
	require.False(t, deposed.answersAtOnce(ask))
}

func TestWhoHasLostItsVoteIsNoWitness(t *testing.T) {
	c := newCluster(t, 3)
	leader := c.elect(1)
	c.cut[3] = true
	require.NoError(t, leader.Change(change(named(7), learner(3))))
	c.settle()
	require.Len(t, leader.confs, 1)
	require.False(t, leader.answersAtOnce(c.nodes[3].ask()))
}

func TestTwoAreAMajorityOnlyAsVotersOfOneSmallGroup(t *testing.T) {
	for name, conf := range map[string]*raftpb.ConfState{
		"a learner asks":         {Voters: []uint64{1, 3, 4}, Learners: []uint64{2}},
		"the leader has left":    {Voters: []uint64{2, 3, 4}},
		"old voters still count": {Voters: []uint64{1, 2, 3}, VotersOutgoing: []uint64{1, 3, 4}},
	} {
		r := &Replica{id: 1}
		r.regroup(conf)
		require.False(t, r.majorityWith(2), name)
	}
}
