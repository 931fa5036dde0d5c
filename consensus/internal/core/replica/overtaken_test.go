package replica

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"
)

// overtaken returns a follower and a snapshot that node 1 sent it before node 2 took over. The
// follower knows the new term and leader, and still lacks the snapshot.
func overtaken(t *testing.T) (c *cluster, late *node, snap *raftpb.Message) {
	c, leader, late := behind(t)
	c.nodes[2].save()
	late.busy = false
	late.apply()
	delete(c.cut, 3)
	c.lose = func(m *raftpb.Message) bool {
		if m.GetType() == raftpb.MsgSnap && snap == nil {
			snap = m
		}
		return m.GetType() == raftpb.MsgSnap
	}
	c.pass(200 * ms)
	leader.Transfer(2)
	c.pass(200 * ms)
	require.Less(t, snap.GetTerm(), late.Term())
	return c, late, snap
}

func TestASnapshotOfAnEarlierTermIsAcknowledgedToThePresentLeader(t *testing.T) {
	c, late, snap := overtaken(t)
	c.bring(snap)
	c.settle()
	require.GreaterOrEqual(t, c.nodes[2].Status().Progress[3].Match, snap.GetSnapshot().GetMetadata().GetIndex())
	require.Equal(t, c.nodes[2].m.Hash(), late.m.Hash())
}

func TestASnapshotOfAnEarlierTermIsInstalledWhileNobodyLeads(t *testing.T) {
	c, late, snap := overtaken(t)
	c.cut[3] = true
	c.pass(second)
	require.Zero(t, late.Status().Lead)
	c.bring(snap)
	require.Empty(t, late.turn(), "there is nobody to acknowledge it to")
	require.Equal(t, snap.GetSnapshot().GetMetadata().GetIndex(), late.m.Applied())
}

func TestASnapshotIsInstalledInTheTurnInWhichTheTermChanges(t *testing.T) {
	c, late, snap := overtaken(t)
	c.bring(&raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), From: new(uint64(1)), To: new(late.id), Term: new(late.Term() + 1)})
	c.bring(snap)
	late.turn()
	require.Equal(t, snap.GetSnapshot().GetMetadata().GetIndex(), late.m.Applied())
}
