package replica

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/clatter-go/clatter/internal/machine"
)

// How a replica that lacks what nobody's log has any more catches up (protocol 17):
//
//	leader    Work.Send holds a MsgSnap without data; the shell brings the snapshot of
//	          that index, or a newer one, to the peer, and calls ReportSnapshot
//	receiver  once all of it is verified on the disk, the shell steps the MsgSnap; raft
//	          may have no use for it any more, and only if it has, Work.Append carries it
//	Persist   installs it in the log, and returns a message for the goroutine that applies
//	Swap      puts its state in the place of the machine, behind all that was queued there
//	Step      takes the response of Swap, and only then those of later writes
//
// Raft hands out no entry behind a snapshot before the response of its write is there,
// so the response waits for the swap: or else entry 21 could be applied to the state
// at 9.

// ReportSnapshot says at the leader how the transfer that a MsgSnap asked for ended.
// It is called for each of them, or raft would send that peer nothing more for ever. ok
// means that the peer has it; otherwise raft asks again.
func (r *Replica) ReportSnapshot(to uint64, ok bool) {
	defer r.contain("report a snapshot")
	if r.err != nil {
		return
	}
	status := raft.SnapshotFailure
	if ok {
		status = raft.SnapshotFinish
	}
	r.raw.ReportSnapshot(to, status)
}

// readdress turns a snapshot sent in an earlier term into one from the present leader, or from nobody
// if there is none. A large transfer can outlast an election, and raft ignores earlier terms.
//
// The sender guarantees that the snapshot was committed by the term of its message, so every later
// leader has those entries (Raft, section 5.4) and the acknowledgement that it gets is true.
func (r *Replica) readdress(m *raftpb.Message) *raftpb.Message {
	s := r.raw.BasicStatus()
	if m.GetTerm() >= s.GetTerm() || s.RaftState == raft.StateLeader || m.GetSnapshot().GetMetadata().GetIndex() <= s.GetCommit() {
		return m
	}
	return &raftpb.Message{Type: m.Type, To: m.To, From: new(s.Lead), Term: new(s.GetTerm()), Snapshot: m.GetSnapshot()}
}

// Swaps reports whether a message that Persist returned is for [Replica.Swap]: the
// shell puts it behind what is queued to be applied.
func Swaps(m *raftpb.Message) bool {
	return m.GetTo() == raft.LocalApplyThread && m.GetSnapshot() != nil
}

// swap makes of a write with a snapshot the message for Swap. Responses that peers wait
// for need the disk alone and are not in it.
func swap(m *raftpb.Message) (order *raftpb.Message, rest []*raftpb.Message) {
	order = &raftpb.Message{
		Type: raftpb.MsgStorageApply.Enum(), To: new(uint64(raft.LocalApplyThread)), From: m.From, Snapshot: m.GetSnapshot(),
	}
	for _, one := range m.GetResponses() {
		if one.GetType() == raftpb.MsgStorageAppendResp {
			order.Responses = append(order.Responses, one)
		} else {
			rest = append(rest, one)
		}
	}
	return order, rest
}

// Swap carries out a message for which [Swaps] is true: the state of the log's newest
// snapshot, which is that of meta and restored into fresh, takes the place of the
// machine. It is called as ApplyEntries is, in the same order and under the same lock,
// and its responses go back by Step. A newer snapshot than that of m may have been
// installed meanwhile; an older one, or a state that is not meta's, is a *FatalError.
func (r *Replica) Swap(m *raftpb.Message, meta *raftpb.SnapshotMetadata, fresh *machine.Machine) (resp []*raftpb.Message, err error) {
	defer func() {
		if p := recover(); p != nil {
			resp, err = nil, r.fatal("swap the machine", p)
		}
	}()
	wanted := m.GetSnapshot().GetMetadata().GetIndex()
	if meta.GetIndex() < wanted || fresh.Applied() != meta.GetIndex() || fresh.Term() != meta.GetTerm() {
		return nil, r.fatal("swap the machine", fmt.Errorf("the snapshot of entry %d in term %d, in the place of that of %d, holds the state at %d in term %d",
			meta.GetIndex(), meta.GetTerm(), wanted, fresh.Applied(), fresh.Term()))
	}
	if meta.GetIndex() > r.machine.Applied() { // or else a later swap came first
		r.machine.Become(fresh)
		r.group.conf = meta.GetConfState()
	}
	t := timersOf(r.machine)
	for _, one := range m.GetResponses() {
		one = proto.Clone(one).(*raftpb.Message)
		one.Context = t.encode()
		resp = append(resp, one)
	}
	return resp, nil
}

// stepWritten takes the news that a write is durable. Behind a snapshot whose swap is not
// done the news waits: raft would take the entries out of its memory while the snapshot
// is still there, and see a log that ends with the snapshot.
func (r *Replica) stepWritten(m *raftpb.Message) error {
	if !r.flight.next(m) {
		r.flight.held = append(r.flight.held, m)
		return nil
	}
	held := r.flight.held
	r.flight.held = nil
	for i, one := range append([]*raftpb.Message{m}, held...) {
		if i > 0 && !r.flight.next(one) { // another snapshot is before it
			r.flight.held = held[i-1:]
			return nil
		}
		if err := r.written(one); err != nil {
			return err
		}
	}
	return nil
}

// written tells raft. The news of a snapshot came through [Replica.Swap], with the timers of the
// new machine: those of the old one would have the leader wait for sessions that are gone.
func (r *Replica) written(m *raftpb.Message) error {
	r.flight.land()
	s := m.GetSnapshot()
	if s == nil {
		return r.raw.Step(m)
	}
	t, _, ok := decodeTimers(m.GetContext())
	if !ok {
		return r.fail("take a snapshot's response", errors.New("it is not one of Swap"))
	}
	r.timers = t
	r.regroup(s.GetMetadata().GetConfState())
	return r.raw.Step(m)
}

// fail ends the replica.
func (r *Replica) fail(doing string, err error) error {
	r.err = r.fatal(doing, err)
	return r.err
}

// flight knows the writes under way. Their responses come back in order, except that
// those behind a snapshot may overtake its own.
type flight struct {
	expected []write
	entries  int               // writes that have some
	held     []*raftpb.Message // responses that overtook
}

// write is what the response to come is about.
type write struct {
	entries  bool
	snapshot uint64 // its index, 0 for none
}

// launch counts by the responses that raft expects. A write that it does not ask about has none,
// and would otherwise be under way for ever.
func (f *flight) launch(m *raftpb.Message) {
	for _, resp := range m.GetResponses() {
		if resp.GetType() != raftpb.MsgStorageAppendResp {
			continue
		}
		w := write{entries: len(m.GetEntries()) > 0, snapshot: m.GetSnapshot().GetMetadata().GetIndex()}
		f.expected = append(f.expected, w)
		if w.entries {
			f.entries++
		}
	}
}

// next reports whether m is about the oldest write under way.
func (f *flight) next(m *raftpb.Message) bool {
	return len(f.expected) == 0 || f.expected[0].snapshot == m.GetSnapshot().GetMetadata().GetIndex()
}

// land takes the oldest write out. With it the leader may pack again: see [Replica.pack].
func (f *flight) land() {
	if len(f.expected) == 0 {
		return
	}
	if f.expected[0].entries {
		f.entries--
	}
	f.expected = slices.Delete(f.expected, 0, 1)
}
