package replica

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

const (
	electionTimeout = 16 * 20 * ms
	someDelay       = 500 * ms
)

// until returns how long it takes for a node to leave its role.
func (n *node) until(limit uint64) uint64 {
	c := n.cluster
	began, role := c.now, n.Status().RaftState
	for n.Status().RaftState == role && c.now-began < limit {
		c.pass(20 * ms)
	}
	return c.now - began
}

func requireAbout(t *testing.T, allowance, took uint64) {
	t.Helper()
	require.GreaterOrEqual(t, took, allowance+electionTimeout-60*ms) // the last message is up to a heartbeat old
	require.LessOrEqual(t, took, allowance+2*electionTimeout)
}

func TestAFollowerAllowsForItsOwnDelay(t *testing.T) {
	for delay, allowance := range map[uint64]uint64{0: 0, someDelay: 4 * someDelay, 100 * MaxDelay: 4 * MaxDelay} {
		c := newCluster(t, 3)
		c.elect(1)
		c.nodes[2].Late(delay, 0)
		c.cut[2] = true
		requireAbout(t, allowance, c.nodes[2].until(20*second))
	}
}

func TestMissedTicksCountAgainstTheAllowance(t *testing.T) {
	c := newCluster(t, 3)
	c.elect(1)
	c.cut[2] = true
	c.nodes[2].Late(someDelay, 4*someDelay/(20*ms))
	requireAbout(t, 0, c.nodes[2].until(20*second))
}

func TestALeaderAllowsForTheDelayOfItsQuorumUpToALimit(t *testing.T) {
	for reported, allowance := range map[uint64]uint64{0: second - electionTimeout, someDelay: 4 * someDelay, 1 << 63: 4 * MaxDelay} {
		c := newCluster(t, 3)
		leader := c.elect(1)
		c.lose = func(m *raftpb.Message) bool {
			if m.GetType() == raftpb.MsgHeartbeatResp && m.GetFrom() == 2 {
				m.RejectHint = new(reported + 1)
			}
			return false
		}
		c.pass(second)
		c.cut[1] = true
		requireAbout(t, allowance, leader.until(20*second))
	}
}

func TestALateMinorityDoesNotKeepALeader(t *testing.T) {
	c := newCluster(t, 5)
	leader := c.elect(1)
	c.nodes[2].Late(MaxDelay, 0)
	c.pass(second)
	c.cut[1] = true
	requireAbout(t, second-electionTimeout, leader.until(20*second))
}

func TestAReportedDelayDoesNotPostponeTheElectionOfOthers(t *testing.T) {
	c := newCluster(t, 5)
	c.elect(1)
	c.nodes[2].Late(MaxDelay, 0)
	c.pass(second)
	c.cut[1] = true
	c.pass(4 * electionTimeout)
	require.True(t, c.nodes[3].Serving() || c.nodes[4].Serving() || c.nodes[5].Serving())
}

func TestACandidateWaitsForTheVoteOfALateVoter(t *testing.T) {
	c := newCluster(t, 3)
	c.cut[1] = true
	c.nodes[3].Late(MaxDelay, 0) // which explains more than a slow disk does
	c.lose = func(m *raftpb.Message) bool { return m.GetType() == raftpb.MsgVote }
	candidate := c.nodes[2]
	candidate.Campaign()
	c.settle()
	require.Equal(t, raft.StateCandidate, candidate.Status().RaftState)
	c.cut[3] = true
	requireAbout(t, 4*MaxDelay, candidate.until(20*second))
}

func TestOnlyARecentAnswerOfANewBuildReportsADelay(t *testing.T) {
	c := newCluster(t, 3)
	leader := c.elect(1)
	c.nodes[2].Late(someDelay, 0)
	c.lose = func(m *raftpb.Message) bool {
		if m.GetType() == raftpb.MsgHeartbeatResp && m.GetFrom() == 3 {
			m.RejectHint = nil
		}
		return false
	}
	c.pass(second)
	delay, reported := leader.PeerDelay(2)
	require.True(t, reported)
	require.EqualValues(t, someDelay, delay)
	_, reported = leader.PeerDelay(3)
	require.False(t, reported)

	c.cut[2] = true
	c.pass(electionTimeout + 4*someDelay)
	_, reported = leader.PeerDelay(2)
	require.False(t, reported)
}

func TestEntriesAreLargerOnlyWhileCommitsWaitForAProcessor(t *testing.T) {
	cmds := slices.Repeat([][]byte{make([]byte, 1<<10)}, 100)
	for _, test := range []struct {
		late []uint64
		want int
	}{{nil, leastLoad}, {[]uint64{2}, leastLoad}, {[]uint64{2, 3}, lateLoad}, {[]uint64{1}, lateLoad}} {
		c := newCluster(t, 3)
		leader := c.elect(1)
		for _, id := range test.late {
			c.nodes[id].Late(someDelay, 0)
		}
		c.pass(second)
		leader.Late(leader.late.own, 0)
		_, bytes := leader.load.admit(cmds, c.now)
		require.Equal(t, test.want, bytes, "late: %v", test.late)
	}
}

func TestALeaderKnowsOfASlowDiskForAsLongAsItIsReported(t *testing.T) {
	c := newCluster(t, 3)
	leader := c.elect(1)
	c.nodes[2].SyncTime(2*second, true)
	c.pass(second)
	require.True(t, leader.SlowerDisk(2))
	require.False(t, leader.SlowerDisk(3))

	c.nodes[2].SyncTime(10*msec, false)
	c.pass(second)
	require.False(t, leader.SlowerDisk(2))
}
