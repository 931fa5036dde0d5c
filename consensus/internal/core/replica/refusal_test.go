package replica

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/internal/command"
)

// The schedule is figure 8 of the Raft paper. Messages are only lost or late. With one entry, node 2
// holds another entry at the hinted index; with two, its log ends before that index.
func TestACommitHintDoesNotCommitAnOverwrittenEntry(t *testing.T) {
	for _, entries := range []int{1, 2} {
		t.Run(fmt.Sprint(entries, " entries"), func(t *testing.T) {
			c := newCluster(t, 5)
			n1, n2 := c.elect(1), c.nodes[2]
			late, refusal := figure8(c, entries)
			hinted := refusal.GetCommit()
			onDisk, err := n2.disk.Term(hinted)
			require.NoError(t, err)
			require.Equal(t, refusal.GetLogTerm(), onDisk, "the hint must match the disk of node 2")
			committed := n2.Status().GetCommit()

			// Node 2 takes both in one turn, then hears no leader for an election timeout.
			c.bring(late)
			c.bring(refusal)
			c.pass(17 * 20 * ms)
			require.Equal(t, committed, n2.Status().GetCommit())

			c.lose = nil
			c.pass(2 * second)
			require.GreaterOrEqual(t, n2.m.Applied(), hinted)
			require.Equal(t, n1.m.Hash(), n2.m.Hash())
		})
	}
}

// figure8 has node 1, the leader, commit entries of term 2 in term 4. It returns two undelivered
// messages for node 2: an append of term 3 that overwrites those entries, and a refused pre-vote that
// names them as committed. Node 2 is left cut off.
func figure8(c *cluster, entries int) (late, refusal *raftpb.Message) {
	t, n1, n2, n5 := c.t, c.nodes[1], c.nodes[2], c.nodes[5]
	touches2 := func(m *raftpb.Message) bool { return m.GetTo() == 2 || m.GetFrom() == 2 }

	// Term 2: only nodes 1 and 2 get the entries.
	c.cut = map[uint64]bool{3: true, 4: true, 5: true}
	for i := range entries {
		n1.enqueue(command.OpOpenSession, command.Cmd{}, &command.OpenSession{TTL: 3600 * second, Node: "a", Boot: 1, Nonce: uint64(i + 1)})
		c.settle()
	}
	c.cut[1], c.cut[2] = true, true
	c.pass(leaderPatience + second) // node 1 steps down

	// Term 3: nodes 3 and 4 elect node 5. Its first append is late for node 2 and lost for the others.
	c.cut = map[uint64]bool{}
	c.lose = func(m *raftpb.Message) bool {
		if m.GetType() == raftpb.MsgApp && m.GetTo() == 2 {
			late = m
		}
		return m.GetType() == raftpb.MsgApp || m.GetTo() <= 2
	}
	n5.Campaign()
	c.settle()
	require.Equal(t, raft.StateLeader, n5.Status().RaftState)

	// Term 4: node 1 is elected and commits while its own disk lags, so it applies only term 2.
	c.lose = func(m *raftpb.Message) bool {
		n1.stuck = n1.stuck || m.GetType() == raftpb.MsgVoteResp && m.GetTo() == 1
		return touches2(m)
	}
	for range 3 {
		n1.Campaign()
		c.settle()
	}
	require.Equal(t, raft.StateLeader, n1.Status().RaftState)

	// Node 2, still in term 2, asks for a pre-vote.
	n2.Campaign()
	for _, m := range n2.turn() {
		if m.GetTo() == 1 {
			c.bring(m)
		}
	}
	sent := n1.turn()
	n1.stuck, c.lose = false, touches2
	for _, m := range append(sent, n1.write()...) {
		if refuses(m) {
			refusal = m
		}
	}
	c.settle()
	require.NotNil(t, late)
	require.NotNil(t, refusal)
	return late, refusal
}

// hinted returns an isolated, leaderless follower and a refusal that names its last entry, which it
// does not know to be committed.
func hinted(t *testing.T) (*node, *raftpb.Message) {
	c := newCluster(t, 3)
	leader, n := c.elect(1), c.nodes[2]
	known := leader.m.Applied()
	c.lose = func(m *raftpb.Message) bool { return m.GetTo() == 2 && m.GetCommit() > known }
	leader.open("a", 1<<40)
	c.cut[2] = true
	c.pass(second)
	require.Equal(t, known, n.m.Applied())
	return n, &raftpb.Message{
		Type: raftpb.MsgPreVoteResp.Enum(), From: new(uint64(3)), To: new(n.id), Term: new(leader.Term()), Reject: new(true),
		Commit: new(known + 1), LogTerm: new(leader.Term()),
	}
}

func TestACommitHintIsAdoptedAndAcknowledgedToNobody(t *testing.T) {
	n, refusal := hinted(t)
	require.NoError(t, n.Step(refusal))
	for range n.patience {
		n.Tick()
		for _, m := range n.turn() {
			require.Equal(t, raftpb.MsgPreVote, m.GetType())
		}
	}
	require.Equal(t, refusal.GetCommit(), n.m.Applied())
}

// Raft drops a response from outside its configuration without adopting the term. A follower that
// took the commit index alone would acknowledge it to the leader of an earlier term, whose log may differ.
func TestACommitHintIsNotAdoptedWithoutItsTerm(t *testing.T) {
	n, refusal := hinted(t)
	refusal.From, refusal.Term = new(uint64(9)), new(refusal.GetTerm()+2)
	require.ErrorIs(t, n.Step(refusal), raft.ErrStepPeerNotFound)
	n.cluster.pass(second)
	require.Less(t, n.m.Applied(), refusal.GetCommit())
}
