package replica

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

const stallLimit = 500 * ms

// slowCluster is a cluster whose syncs take time. Node 1 leads at first, and a leader writes every 200 ms.
type slowCluster struct {
	*cluster
	syncTime  func(id uint64) uint64
	writes    map[uint64]slowWrite
	stalled   map[uint64]bool // at any time
	preferred bool            // node 1 has found a faster disk at any time
}

type slowWrite struct {
	msgs        []*raftpb.Message
	began, ends uint64
}

func newSlowCluster(t *testing.T, voters int) *slowCluster {
	c := &slowCluster{cluster: newCluster(t, voters), writes: map[uint64]slowWrite{}, stalled: map[uint64]bool{}}
	c.elect(1)
	for _, n := range c.nodes {
		n.stuck = true
	}
	c.slow(0)
	c.run(second)
	return c
}

// slow makes the syncs of some nodes take d, and those of the others no time.
func (c *slowCluster) slow(d uint64, ids ...uint64) {
	c.syncTime = func(id uint64) uint64 {
		if slices.Contains(ids, id) {
			return d
		}
		return 0
	}
}

func (c *slowCluster) run(d uint64) {
	for end := c.now + d; c.now < end; {
		c.now += 20 * ms
		for _, id := range c.ids {
			n, age := c.nodes[id], uint64(0)
			if w, busy := c.writes[id]; busy {
				age = c.now - w.began
			}
			c.stalled[id] = n.WatchDisk(age, stallLimit) || c.stalled[id]
			c.preferred = c.preferred || c.nodes[1].FasterDisk(id)
			if n.Tick(); c.now%(200*ms) == 0 {
				n.Enqueue(Prompt, n.tick)
			}
		}
		for c.settle(); slices.ContainsFunc(c.ids, c.persist); {
			c.settle()
		}
	}
}

// persist begins a node's next write, and reports whether one has ended.
func (c *slowCluster) persist(id uint64) bool {
	n := c.nodes[id]
	w, busy := c.writes[id]
	if !busy {
		if len(n.appends) == 0 {
			return false
		}
		syncs := n.disk.syncs
		responses, err := Persist(n.disk, n.appends)
		require.NoError(c.t, err)
		if w, n.appends = (slowWrite{responses, c.now, c.now}), nil; n.disk.syncs > syncs {
			w.ends += c.syncTime(id)
		}
		c.writes[id] = w
	}
	if c.now < w.ends {
		return false
	}
	delete(c.writes, id)
	for _, m := range n.own(w.msgs) {
		if !c.cut[id] && !c.cut[m.GetTo()] {
			c.bring(m)
		}
	}
	c.persist(id) // the next write begins before the loop has heard of this one
	return true
}

func TestAnElectionOnSlowDisksTakesOneTerm(t *testing.T) {
	for _, test := range []struct {
		voters int
		slow   []uint64
	}{{3, []uint64{1, 2, 3}}, {3, []uint64{3}}, {5, []uint64{1, 2, 3, 4, 5}}, {5, []uint64{4, 5}}} {
		c := newSlowCluster(t, test.voters)
		c.slow(2*second, test.slow...)
		c.run(second)
		term := c.nodes[1].Term()
		c.cut[1] = true
		c.run(12 * second)
		require.True(t, slices.ContainsFunc(c.ids[1:], func(id uint64) bool { return c.nodes[id].Serving() }), "%v", test)
		require.Equal(t, term+1, c.nodes[2].Term(), "%v", test)
	}
}

func TestACandidateIgnoresThePreVoteOfItsSupporter(t *testing.T) {
	c := newCluster(t, 5)
	c.lose = func(m *raftpb.Message) bool { return m.GetType() == raftpb.MsgVoteResp && m.GetFrom() > 2 }
	c.nodes[1].Campaign()
	c.settle()
	term := c.nodes[1].Term()
	c.cut[4], c.cut[5] = true, true
	c.nodes[2].Campaign()
	c.settle()
	require.Equal(t, term, c.nodes[1].Term())
}

func TestACandidateDoesNotWaitForAVoteThatWasLost(t *testing.T) {
	c := newCluster(t, 3)
	c.cut[1] = true
	c.lose = func(m *raftpb.Message) bool { return m.GetType() == raftpb.MsgVoteResp }
	c.nodes[2].Campaign()
	c.settle()
	require.Equal(t, raft.StateCandidate, c.nodes[2].Status().RaftState)
	c.lose = nil
	c.pass(2 * electionTimeout)
	require.True(t, c.nodes[2].Serving() || c.nodes[3].Serving())
}

func TestATransferOutlastsTheSyncsOfItsTarget(t *testing.T) {
	c := newSlowCluster(t, 3)
	c.slow(2*second, 1, 2, 3)
	c.run(7 * second)
	c.nodes[1].Transfer(2)
	c.run(10 * second)
	require.True(t, c.nodes[2].Serving())
}

func TestATransferOutlastsTheVoteOfItsOnlySlowVoter(t *testing.T) {
	c := newSlowCluster(t, 3)
	c.slow(2*second, 2)
	c.run(7 * second)
	term := c.nodes[1].Term()

	c.nodes[1].Transfer(2)
	c.run(6 * second)
	require.Equal(t, raft.StateLeader, c.nodes[2].state)
	require.Equal(t, term+1, c.nodes[2].Term())
}

func TestATransferEndsWhenItsSlowTargetFails(t *testing.T) {
	c := newSlowCluster(t, 3)
	c.slow(2*second, 2)
	c.run(7 * second)
	leader := c.nodes[1]
	applied := leader.m.Applied()

	leader.Transfer(2)
	c.cut[2] = true
	c.run(second)
	require.Greater(t, leader.m.Applied(), applied)
}

func TestAWriteOnASlowDiskTakesTwoSyncs(t *testing.T) {
	c := newSlowCluster(t, 1)
	c.slow(2*second, 1)
	c.run(4500 * ms)
	leader := c.nodes[1]
	leader.renew(1)
	sent := leader.office.clock(c.now)
	c.run(4 * second)
	require.GreaterOrEqual(t, leader.m.Clock(), sent)
}

func TestOnlyAClearlyAndLastinglyFasterDiskIsPreferred(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	fixed := func(times ...uint64) func(uint64) uint64 {
		return func(id uint64) uint64 { return times[id-1] * ms }
	}
	for name, test := range map[string]struct {
		syncTime func(id uint64) uint64
		lasts    uint64
		want     bool
	}{
		"slow leader":        {fixed(400, 0, 0), 6 * second, true},
		"one fast follower":  {fixed(400, 400, 0), 6 * second, true},
		"hiccup":             {fixed(400, 0, 0), second, false},
		"fast enough":        {fixed(20, 0, 0), 10 * second, false},
		"a little slower":    {fixed(400, 300, 300), 10 * second, false},
		"equal":              {fixed(2000, 2000, 2000), 30 * second, false},
		"very slow majority": {fixed(2000, 2000, 0), 30 * second, false},
		"equal jitter":       {func(uint64) uint64 { return random.Uint64N(480 * ms) }, 30 * second, false},
	} {
		c := newSlowCluster(t, 3)
		c.syncTime = test.syncTime
		c.run(test.lasts)
		c.slow(0)
		c.run(5 * second)
		require.Equal(t, test.want, c.preferred, name)
		require.False(t, c.stalled[1] || c.stalled[2], name)
	}
}

func TestAHungDiskStallsEarlyOnlyAtALeaderThatOthersCanReplace(t *testing.T) {
	for name, test := range map[string]struct {
		hung   []uint64
		before uint64 // an earlier sync of those disks
		after  uint64
	}{
		"leader":               {[]uint64{1}, 0, stallLimit},
		"leader after a spike": {[]uint64{1}, 480 * ms, 960 * ms},
		"follower":             {[]uint64{2}, 0, 3 * second},
		"majority":             {[]uint64{1, 2}, 0, 3 * second},
	} {
		c := newSlowCluster(t, 3)
		c.slow(test.before, test.hung...)
		c.run(200 * ms)
		c.slow(0)
		c.run(second)
		c.slow(100*second, test.hung...)
		c.run(200*ms + test.after)
		require.False(t, c.stalled[test.hung[0]], name)
		c.run(40 * ms)
		require.True(t, c.stalled[test.hung[0]], name)
	}
}
