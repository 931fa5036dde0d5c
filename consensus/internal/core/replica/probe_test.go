package replica

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"
)

// delayAppends holds back the appends to a node, as a slow link does, until deliver is called.
// copies counts how often each entry was sent.
func (c *cluster) delayAppends(to uint64) (copies map[uint64]int, deliver func()) {
	copies = map[uint64]int{}
	var held []*raftpb.Message
	c.lose = func(m *raftpb.Message) bool {
		if m.GetTo() != to || m.GetType() != raftpb.MsgApp {
			return false
		}
		for _, e := range m.GetEntries() {
			copies[e.GetIndex()]++
		}
		held = append(held, m)
		return true
	}
	return copies, func() {
		for _, m := range held {
			c.bring(m)
		}
		held = nil
		c.settle()
	}
}

// lagging returns a leader that probes node 3, which lacks the entry with the returned index.
func lagging(t *testing.T) (c *cluster, leader *node, index uint64) {
	t.Helper()
	c = newCluster(t, 3)
	leader = c.elect(1)
	c.cut[3] = true
	leader.open("a", 60_000*ms)
	leader.Unreachable(3)
	c.cut[3] = false
	return c, leader, leader.m.Applied()
}

func TestAProbeCarriesItsEntriesOnceAndAtOnce(t *testing.T) {
	c, _, index := lagging(t)
	copies, deliver := c.delayAppends(3)
	c.pass(400 * ms)
	deliver()
	require.Equal(t, 1, copies[index])
	last, err := c.nodes[3].disk.LastIndex()
	require.NoError(t, err)
	require.GreaterOrEqual(t, last, index, "catching up took a second round trip")
}

func TestTheEntriesOfALostProbeAreSentAgain(t *testing.T) {
	c, _, index := lagging(t)
	c.delayAppends(3)
	c.pass(100 * ms)
	c.lose = nil
	c.pass(100 * ms)
	require.GreaterOrEqual(t, c.nodes[3].m.Applied(), index)
}

func TestAProbeThatIsReportedLostIsRepeatedWithItsEntries(t *testing.T) {
	c, leader, index := lagging(t)
	copies, _ := c.delayAppends(3)
	c.pass(100 * ms)
	leader.Unreachable(3)
	c.pass(100 * ms)
	require.Equal(t, 2, copies[index])
}

func TestEntriesWaitForTheAnswerToAnEmptyProbe(t *testing.T) {
	c := newCluster(t, 3)
	leader := c.elect(1)
	leader.Unreachable(3)
	copies, deliver := c.delayAppends(3)
	c.pass(100 * ms)
	leader.open("a", 60_000*ms)
	deliver()
	require.Equal(t, 1, copies[leader.m.Applied()])
}

func TestTheAnswerToAnAppendOfAnEarlierTermDoesNotRestartReplication(t *testing.T) {
	c := newCluster(t, 3)
	leader := c.elect(1)
	leader.open("a", 60_000*ms)
	_, deliver := c.delayAppends(3)
	leader.open("b", 60_000*ms)
	for _, next := range []uint64{2, 1} {
		c.nodes[3-next].Transfer(next)
		c.settle()
	}
	require.True(t, leader.Serving())
	c.pass(100 * ms)
	c.lose = func(m *raftpb.Message) bool {
		require.NotEqual(t, raftpb.MsgSnap, m.GetType(), "the follower lacks only the last few entries")
		return false
	}
	deliver()
	c.pass(100 * ms)
	require.Equal(t, leader.m.Applied(), c.nodes[3].m.Applied())
}
