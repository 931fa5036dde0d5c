package replica

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine"
)

func learner(id uint64) command.SeatStep {
	return command.SeatStep{Op: command.SeatLearner, ID: id}
}
func vote(id uint64) command.SeatStep   { return command.SeatStep{Op: command.SeatVoter, ID: id} }
func remove(id uint64) command.SeatStep { return command.SeatStep{Op: command.SeatRemove, ID: id} }

func named(change uint64, seats ...command.Seat) command.SeatRecord {
	return command.SeatRecord{Change: change, Seats: seats}
}

func change(rec command.SeatRecord, steps ...command.SeatStep) *raftpb.ConfChangeV2 {
	return NewChange(steps, rec)
}

// after says what the last change was when a change is planned.
func after(last uint64, change uint64, seats ...command.Seat) command.SeatRecord {
	return command.SeatRecord{Change: change, After: last, Seats: seats}
}

// join starts node 4 with an empty disk, as one that the leader has invited.
func (c *cluster) join(id uint64) *node {
	n := c.start(id, newDisk(c.t, c.ids...), founded(c.ids...))
	c.ids = append(c.ids, id)
	return n
}

func (n *node) Change(cc *raftpb.ConfChangeV2) error { return n.Replica.Change(n.now(), cc) }

var four = command.Seat{ID: 4, Name: "n4", Durable: true}

func TestALearnerTakesTheSeatOfAVoter(t *testing.T) {
	c := newCluster(t, 3)
	leader := c.elect(1)
	c.join(4)
	require.NoError(t, leader.Change(change(named(7, four), learner(4))))
	require.ErrorIs(t, leader.Change(change(named(8), vote(4))), ErrBusy, "one change at a time (V1)")
	c.settle()
	require.EqualValues(t, 7, leader.m.LastChange())
	require.Equal(t, []uint64{4}, leader.confs[0].GetLearners())
	require.Equal(t, leader.m.Applied(), c.nodes[4].m.Applied(), "the learner has the whole log")
	require.NoError(t, leader.Change(change(after(7, 9), vote(4), learner(3))))
	c.settle()
	last := leader.confs[len(leader.confs)-1]
	require.Equal(t, []uint64{1, 2, 4}, last.GetVoters())
	require.Equal(t, []uint64{3}, last.GetLearners(), "raft leaves the joint configuration by itself")
	require.Empty(t, last.GetVotersOutgoing())
	require.NoError(t, leader.Change(change(after(9, 10), remove(3))))
	c.settle()
	for _, id := range []uint64{1, 2, 4} {
		n := c.nodes[id]
		require.True(t, n.m.Removed(3))
		require.Equal(t, leader.m.Hash(), n.m.Hash(), "R1")
		require.Equal(t, leader.m.Digest(), n.m.Digest(), "R1")
		require.True(t, proto.Equal(leader.Configuration(), n.Configuration()))
		require.Equal(t, n.Status().Config.Voters.IDs(), leader.Status().Config.Voters.IDs())
	}
}

func TestARestartComesToTheSameGroup(t *testing.T) {
	c := newCluster(t, 3)
	leader := c.elect(1)
	c.join(4)
	require.NoError(t, leader.Change(change(named(7, four), learner(4))))
	c.settle()
	require.NoError(t, leader.Change(change(after(7, 9), vote(4), learner(3))))
	c.settle()
	again := c.start(1, leader.disk, founded(1, 2, 3))
	c.settle()
	require.True(t, proto.Equal(leader.Configuration(), again.Configuration()))
	require.Equal(t, leader.m.Digest(), again.m.Digest())
}

func TestWhatRaftWouldPanicAtIsRefusedBeforeItIsProposed(t *testing.T) {
	c := newCluster(t, 3)
	leader := c.elect(1)
	for name, cc := range map[string]*raftpb.ConfChangeV2{
		"nothing":      {},
		"all voters":   change(named(1), learner(1), learner(2), learner(3)),
		"the last one": change(named(1), remove(1), remove(2), remove(3)),
	} {
		err := leader.Change(cc)
		require.Error(t, err, name)
		require.NotErrorIs(t, err, ErrBusy, name)
	}
	require.ErrorIs(t, c.nodes[2].Change(change(named(1, four), learner(4))), ErrBusy, "a follower proposes nothing")
}

// Apply judges again: a proposer may have seen an older state. Raft and the machine
// both leave an unlawful change undone, on every replica, and go on.
func TestAnUnlawfulChangeIsNothingAtApply(t *testing.T) {
	memory := command.Seat{ID: 5, Name: "n5"}
	for name, cc := range map[string]*raftpb.ConfChangeV2{
		"a voter that was no learner":    change(named(1, four), vote(4)),
		"a learner without a record":     change(named(1), learner(4)),
		"a seat in memory among disks":   change(named(1, memory), learner(5)),
		"a voter removed with its vote":  change(named(1), remove(3)),
		"a name that would vote twice":   change(named(1, command.Seat{ID: 4, Name: "n2", Durable: true}), learner(4), vote(4)),
		"a record that does not decode":  {Context: []byte{0xff}, Changes: change(named(1), learner(4)).Changes},
		"one planned on an older state":  change(after(5, 1, four), learner(4)),
		"raft's own update":              {Changes: []*raftpb.ConfChangeSingle{{Type: raftpb.ConfChangeUpdateNode.Enum(), NodeId: new(uint64(2))}}},
		"the end of a joint group, none": {},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 3)
			leader := c.elect(1)
			data, err := proto.Marshal(cc)
			require.NoError(t, err)
			// Past Change and past raft's own checks, as an older version might.
			require.NoError(t, leader.raw.Step(&raftpb.Message{Type: raftpb.MsgProp.Enum(), From: new(uint64(1)), Entries: []*raftpb.Entry{{Type: raftpb.EntryConfChangeV2.Enum(), Data: data}}}))
			c.settle()
			s := leader.open("a", 1<<40)
			add(leader, s, 1)
			c.settle()
			for _, id := range c.ids {
				n := c.nodes[id]
				require.Empty(t, n.confs)
				require.Len(t, n.m.Seats(), 3)
				require.Equal(t, []uint64{1, 2, 3}, n.Configuration().GetVoters())
				require.Equal(t, leader.m.Hash(), n.m.Hash(), "R1")
			}
			require.EqualValues(t, 1, leader.m.Query(&command.Query{Kind: command.QueryCounter, Name: "n"}).N)
		})
	}
}

func TestARemovedIdNeverGetsASeatAgain(t *testing.T) {
	c := newCluster(t, 3)
	leader := c.elect(1)
	c.join(4)
	for i, steps := range [][]command.SeatStep{{learner(4)}, {remove(4)}, {learner(4)}} {
		require.NoError(t, leader.Change(change(after(leader.m.LastChange(), uint64(i+1), four), steps...)))
		c.settle()
	}
	require.EqualValues(t, 2, leader.m.LastChange(), "the third is refused")
	require.True(t, leader.m.Removed(4))
	again := machine.New()
	require.NoError(t, again.Restore(leader.m.Encode()))
	require.True(t, again.Removed(4), "a snapshot remembers it")
	require.Equal(t, leader.m.Digest(), again.Digest())
}

// V1: what a leader was about to do when its process was stopped rests on who answered
// then. Raft calls those live for an election timeout after it goes on.
func TestALeaderThatStoodStillChangesNothingUntilItKnowsWhoAnswers(t *testing.T) {
	c := newCluster(t, 3)
	leader := c.elect(1)
	c.join(4)
	c.pass(second)
	c.now += 300 * ms // less than an election takes
	require.NoError(t, leader.Change(change(named(7, four), learner(4))))
	c.settle()
	c.now += second
	planned := change(after(7, 8), remove(4))
	for range 48 { // three times the election timeout
		require.ErrorIs(t, leader.Change(planned), ErrBusy)
		c.pass(20 * ms)
	}
	require.NoError(t, leader.Change(planned))
}

// P10: a voter that gives its seat away is the first to hear that the change is over, and of
// an entry after it; then the leader dies. The others still believe to need its vote, and
// it refuses theirs, having more of the log, and cannot stand itself any more
// (etcd-io/etcd#12359). Its refusal tells them that the change is over.
func TestADeadLeaderAfterASwapDoesNotLeaveTheGroupWithoutOne(t *testing.T) {
	c := newCluster(t, 3)
	leader := c.elect(1)
	c.join(4)
	require.NoError(t, leader.Change(change(named(7, four), learner(4))))
	c.settle()
	joint := leader.m.Applied() + 1
	c.lose = func(m *raftpb.Message) bool {
		beyond := m.GetCommit() > joint || len(m.GetEntries()) > 0 && m.GetEntries()[len(m.GetEntries())-1].GetIndex() > joint+1
		return m.GetFrom() == 1 && m.GetTo() != 3 && beyond
	}
	require.NoError(t, leader.Change(change(after(7, 9), vote(4), learner(3))))
	c.settle()
	leader.enqueue(command.OpOpenSession, command.Cmd{}, &command.OpenSession{TTL: 1 << 40, Node: "a", Boot: 1, Nonce: 1})
	c.settle()
	require.Equal(t, []uint64{3}, c.nodes[3].Configuration().GetLearners())
	require.NotEmpty(t, c.nodes[2].Configuration().GetVotersOutgoing())
	require.NotEmpty(t, c.nodes[4].Configuration().GetVotersOutgoing())
	c.cut[1], c.lose = true, nil
	c.pass(5 * second)
	require.True(t, c.nodes[2].Serving() || c.nodes[4].Serving(), "one of three voters is gone, and nobody leads")
	require.Equal(t, c.nodes[2].m.Hash(), c.nodes[4].m.Hash(), "R1")
}

// W1: 1 and 2 have an entry that was never committed, and 2 is about to write another one in
// its place when it refuses 1 its vote. What 2 tells is not about that entry.
func TestARefusalDoesNotCommitWhatIsAboutToBeOverwritten(t *testing.T) {
	c := newCluster(t, 5)
	old := c.elect(1)
	s := old.open("a", 1<<40)
	c.pass(200 * ms)
	apart := func(m *raftpb.Message) bool { return m.GetFrom() <= 2 != (m.GetTo() <= 2) }
	c.lose = apart
	before := old.m.Applied()
	for i := range 10 {
		add(old, s, uint64(i+1))
		c.settle()
	}
	c.pass(3 * second)
	two := c.nodes[2]
	c.lose = func(m *raftpb.Message) bool { return apart(m) && m.GetFrom() != 2 && m.GetTo() != 2 }
	two.stuck = true
	for _, n := range c.nodes {
		n.Unreachable(2) // or the leader would wait for an answer to the probe that was lost
	}
	for end := c.now + second; two.raw.BasicStatus().GetCommit() <= before; c.pass(20 * ms) {
		require.Less(t, c.now, end, "the leader's entries do not arrive")
	}
	c.nodes[1].Campaign()
	c.settle()
	two.stuck = false
	for _, m := range two.own(two.write()) {
		if !c.lose(m) {
			c.bring(m)
		}
	}
	c.pass(2 * second)
	require.Zero(t, c.nodes[1].m.Query(&command.Query{Kind: command.QueryCounter, Name: "n"}).N)
	c.lose = nil
	c.pass(2 * second)
	for _, id := range c.ids {
		require.Equal(t, c.nodes[3].m.Hash(), c.nodes[id].m.Hash(), "R1: %d", id)
	}
}

// One of five refuses its vote and tells what is committed; the others elect the candidate.
func TestARefusalDoesNotEndAnElectionThatIsWon(t *testing.T) {
	c := newCluster(t, 5)
	old := c.elect(1)
	s := old.open("a", 1<<40)
	c.pass(200 * ms)
	at := old.m.Applied()
	c.lose = func(m *raftpb.Message) bool { // 3, 4 and 5 get the next entry, and not that it is committed
		last := m.GetIndex() + uint64(len(m.GetEntries()))
		return m.GetFrom() == 1 && m.GetTo() > 2 && (m.GetCommit() > at || m.GetType() == raftpb.MsgApp && last > at+1)
	}
	add(old, s, 1)
	c.settle()
	add(old, s, 2) // only 2 gets this one
	c.settle()
	c.cut[1], c.lose = true, nil
	for range 16 { // the lease of the dead leader ends
		c.now += 20 * ms
		for _, id := range c.ids {
			c.nodes[id].Tick()
		}
	}
	c.nodes[3].Campaign()
	c.settle()
	require.True(t, c.nodes[3].Serving())
}

// Raft proposes the end of a joint group when an entry is applied, and drops that while the
// leadership is being handed on. If nobody takes it over there may be no next entry.
func TestAJointGroupEndsAlthoughTheLeadershipWasToBeHandedOn(t *testing.T) {
	c := newCluster(t, 3)
	leader := c.elect(1)
	c.join(4)
	require.NoError(t, leader.Change(change(named(7, four), learner(4))))
	c.settle()
	leader.busy = true
	require.NoError(t, leader.Change(change(after(7, 9), vote(4), learner(3))))
	c.settle()
	c.cut[2] = true
	leader.Transfer(2)
	leader.busy = false
	for _, m := range leader.apply() {
		c.bring(m)
	}
	c.settle()
	require.NotEmpty(t, leader.Configuration().GetVotersOutgoing())
	c.pass(5 * second)
	require.True(t, leader.Serving())
	require.Empty(t, leader.Configuration().GetVotersOutgoing())
	require.Equal(t, []uint64{1, 2, 4}, leader.Configuration().GetVoters())
}
