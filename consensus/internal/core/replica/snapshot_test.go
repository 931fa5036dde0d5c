package replica

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/internal/machine"
)

func snapshotOf(index, term uint64) *raftpb.Snapshot {
	conf := &raftpb.ConfState{Voters: []uint64{1, 2, 3}, AutoLeave: new(false)}
	return &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: new(index), Term: new(term), ConfState: conf}}
}

// behind is a cluster whose leader 1 has let the log go that 3, cut off, still lacks.
// What 3 had before it was cut is committed and not applied there.
func behind(t *testing.T) (c *cluster, leader, late *node) {
	c = newCluster(t, 3)
	leader, late = c.elect(1), c.nodes[3]
	leader.open("a", 3600*second)
	late.busy = true
	leader.open("b", 3600*second)
	c.pass(100 * ms) // the commit index reaches 3
	require.NotEmpty(t, late.applies)
	c.cut[3] = true
	for range 20 {
		leader.open("c", 3600*second)
	}
	leader.save()
	return c, leader, late
}

// Protocol 17: what was queued before the snapshot is applied before the swap, the
// response waits for the swap, and what is queued behind it goes on from there.
func TestAVoterThatLacksWhatTheLogHasLostCatchesUpBySnapshot(t *testing.T) {
	c, leader, late := behind(t)
	applied := late.m.Applied()
	delete(c.cut, 3)
	c.pass(200 * ms)
	require.Equal(t, applied, late.m.Applied(), "nothing is swapped behind the back of the queue")
	s, err := late.disk.Snapshot()
	require.NoError(t, err)
	sent, err := leader.disk.Snapshot()
	require.NoError(t, err)
	require.Equal(t, sent.GetMetadata().GetIndex(), s.GetMetadata().GetIndex(), "it is installed")
	require.LessOrEqual(t, s.GetMetadata().GetIndex(), leader.Status().Progress[3].Match, "and acknowledged: the disk has it")

	leader.open("d", 3600*second)
	c.pass(100 * ms)
	last, err := late.disk.LastIndex()
	require.NoError(t, err)
	require.Equal(t, leader.m.Applied(), last, "the log goes on while the swap waits")
	require.NotEmpty(t, late.flight.held, "but raft does not hear of it")
	require.Equal(t, applied, late.m.Applied())

	late.confs, late.busy = nil, false
	for _, m := range late.apply() {
		c.bring(m)
	}
	c.pass(100 * ms)
	require.Empty(t, late.flight.held)
	require.Empty(t, late.flight.expected)
	require.Equal(t, leader.m.Applied(), late.m.Applied())
	require.Equal(t, leader.m.Hash(), late.m.Hash(), "R1")
	require.Equal(t, leader.m.Digest(), late.m.Digest(), "R1")
	require.Len(t, late.confs, 1)
	require.Equal(t, []uint64{1, 2, 3}, late.confs[0].GetVoters())

	leader.Transfer(3)
	c.pass(100 * ms)
	require.True(t, late.Serving(), "it can lead")
}

// Receipt installs nothing: raft has no use for a snapshot of what it has committed.
func TestASnapshotThatRaftIgnoresIsNotWritten(t *testing.T) {
	c := newCluster(t, 3)
	leader := c.elect(1)
	leader.open("a", second)
	c.pass(100 * ms)
	n := c.nodes[3]
	term := n.Term()
	require.NoError(t, n.Step(&raftpb.Message{
		Type: raftpb.MsgSnap.Enum(), From: new(uint64(1)), To: new(uint64(3)), Term: new(term), Snapshot: snapshotOf(n.m.Applied(), term),
	}))
	for {
		w, ok := n.Ready(n.now())
		if !ok {
			break
		}
		for _, m := range w.Append {
			require.Nil(t, m.GetSnapshot())
		}
	}
}

func TestASnapshotThatNoPeerSendsIsRefused(t *testing.T) {
	c := newCluster(t, 3)
	for _, s := range []*raftpb.Snapshot{nil, snapshotOf(0, 1), snapshotOf(9, 0), snapshotOf(9, 8)} {
		m := &raftpb.Message{Type: raftpb.MsgSnap.Enum(), From: new(uint64(1)), To: new(uint64(3)), Term: new(uint64(7)), Snapshot: s}
		require.ErrorIs(t, c.nodes[3].Step(m), ErrRefused)
	}
}

// Raft would find that out by a panic, and the replica that is to be helped would end.
func TestASnapshotOfNoPossibleGroupIsRefused(t *testing.T) {
	for _, conf := range []*raftpb.ConfState{
		{Voters: []uint64{1, 3}, Learners: []uint64{3}},
		{Voters: []uint64{1, 3, 3}},
		{Voters: []uint64{0, 3}},
	} {
		n := newCluster(t, 3).nodes[3]
		s := snapshotOf(9, 2)
		s.Metadata.ConfState = conf
		m := &raftpb.Message{Type: raftpb.MsgSnap.Enum(), From: new(uint64(1)), To: new(uint64(3)), Term: new(uint64(7)), Snapshot: s}
		require.ErrorIs(t, n.Step(m), ErrRefused, "%v", conf)
		require.NoError(t, n.Err())
	}
}

func TestAnotherStateThanTheSnapshotsEndsTheReplica(t *testing.T) {
	c := newCluster(t, 1)
	order := &raftpb.Message{To: new(uint64(raft.LocalApplyThread)), Snapshot: snapshotOf(9, 2)}
	require.True(t, Swaps(order))
	swap := func(snapshot, state [2]uint64) error {
		fresh := machine.New()
		_, err := fresh.Apply(state[0], state[1], nil)
		require.NoError(t, err)
		_, err = c.nodes[1].Swap(order, snapshotOf(snapshot[0], snapshot[1]).GetMetadata(), fresh)
		return err
	}
	for _, one := range [][2][2]uint64{{{9, 2}, {0, 0}}, {{9, 2}, {8, 2}}, {{9, 2}, {9, 1}}, {{8, 2}, {8, 2}}} {
		var fatal *FatalError
		require.ErrorAs(t, swap(one[0], one[1]), &fatal)
	}
	require.NoError(t, swap([2]uint64{12, 2}, [2]uint64{12, 2}), "a newer one may have been installed meanwhile")
	require.NoError(t, swap([2]uint64{9, 2}, [2]uint64{9, 2}))
	require.EqualValues(t, 12, c.nodes[1].m.Applied(), "and nothing goes back")
}

// All in one write: what was to be appended before a snapshot is not, what comes behind
// it is, and the response that waits for the swap is set apart.
func TestASnapshotInTheMiddleOfAWriteBeginsTheLogAnew(t *testing.T) {
	d := newDisk(t, 1, 2, 3)
	toLeader, toSelf := &raftpb.Message{To: new(uint64(2)), Type: raftpb.MsgAppResp.Enum()}, &raftpb.Message{To: new(uint64(1)), Type: raftpb.MsgStorageAppendResp.Enum()}
	behind := &raftpb.Message{To: new(uint64(1)), Type: raftpb.MsgStorageAppendResp.Enum(), Index: new(uint64(10))}
	resp, err := Persist(d, []*raftpb.Message{
		{Entries: entriesOf(2, 2, 3, 4), Term: new(uint64(2)), Vote: new(uint64(1)), Commit: new(uint64(1))},
		{Snapshot: snapshotOf(9, 3), Term: new(uint64(3)), Vote: new(uint64(2)), Commit: new(uint64(9)), Responses: []*raftpb.Message{toLeader, toSelf}},
		{Entries: entriesOf(3, 10), Responses: []*raftpb.Message{behind}},
	})
	require.NoError(t, err)
	require.Len(t, resp, 3)
	require.Equal(t, toLeader, resp[0])
	require.True(t, Swaps(resp[1]))
	require.Equal(t, []*raftpb.Message{toSelf}, resp[1].GetResponses())
	require.Equal(t, behind, resp[2])
	first, err := d.FirstIndex()
	require.NoError(t, err)
	require.EqualValues(t, 10, first)
	last, err := d.LastIndex()
	require.NoError(t, err)
	require.EqualValues(t, 10, last)
	hs, _, err := d.InitialState()
	require.NoError(t, err)
	require.EqualValues(t, 9, hs.GetCommit())
}

// Raft gives both in one message if the shell has stepped them in one turn.
func TestEntriesThatComeWithASnapshotAreWrittenBehindIt(t *testing.T) {
	c := newCluster(t, 3)
	n := c.nodes[3]
	from := func(m *raftpb.Message) {
		m.From, m.To, m.Term = new(uint64(1)), new(n.id), new(uint64(2))
		require.NoError(t, n.Step(m))
	}
	from(&raftpb.Message{Type: raftpb.MsgSnap.Enum(), Snapshot: snapshotOf(9, 2)})
	from(&raftpb.Message{Type: raftpb.MsgApp.Enum(), Index: new(uint64(9)), LogTerm: new(uint64(2)), Entries: entriesOf(2, 10, 11)})
	w, ok := n.Ready(n.now())
	require.True(t, ok)
	_, err := Persist(n.disk, w.Append)
	require.NoError(t, err)
	last, err := n.disk.LastIndex()
	require.NoError(t, err)
	require.EqualValues(t, 11, last, "they are acknowledged")
}
