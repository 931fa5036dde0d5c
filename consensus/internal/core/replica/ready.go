package replica

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// Now is what the shell's clocks say after the last command was taken (protocol 20):
// a time read earlier would let a renewal into an entry that is stamped before it
// was sent.
type Now struct {
	Mono uint64 // ns on a monotonic clock; only differences count
	Wall int64  // Unix ns; no lease depends on it
}

// Work is what one turn asks the shell to do. Its slices are the shell's.
type Work struct {
	// Send goes to peers, at once. What gets lost is sent again. A MsgSnap has no data: see
	// [Replica.ReportSnapshot].
	Send []*raftpb.Message

	// Append is for [Persist], in order, and none may get lost. A message with a Snapshot says
	// that raft takes the MsgSnap that it was given.
	Append []*raftpb.Message

	// Apply is for [Replica.ApplyEntries], in order, and none may get lost.
	Apply []*raftpb.Message

	// Reads are rounds that are confirmed. Ids of other callers may be among them.
	Reads []raft.ReadState

	// Soft is there if the leader or the own role changed.
	Soft *raft.SoftState

	// Conf is there if the voters changed. It is the state after the entries, or the snapshot,
	// that the last Step acknowledged.
	Conf *raftpb.ConfState

	// Packed are the entries that now hold queued commands, in their order.
	Packed []Packed

	// Lost says that leadership was lost. The outcome of every packed command is unknown then;
	// every queued one is dropped and did not happen.
	Lost bool
}

// Packed says that the next Commands of each line are in the entry with Stamp.Number
// Number. Outcome.Answers of that entry begins with theirs, in the order of the lines.
type Packed struct {
	Number   uint64
	Commands [Lines]int
}

// Ready packs queued commands if that is due, and returns what is to be done. It
// reports false if there is nothing; the shell calls it until then. The cluster clock leaves out
// a long gap between two calls, unless the scheduling delay explains it (protocol 18).
func (r *Replica) Ready(now Now) (w Work, ok bool) {
	if r.err != nil {
		return Work{}, false
	}
	defer func() {
		if r.err != nil {
			w, ok = Work{}, false
		}
	}()
	defer r.contain("get ready")
	r.pass(now.Mono)
	r.timeAppends()
	w.Packed = r.pack(now)
	if w.Conf, r.conf = r.conf, nil; w.Conf != nil {
		r.unanswered.keepMembers(w.Conf)
	}
	w.Send, r.answers = r.answers, nil
	if !r.raw.HasReady() {
		return w, w.Conf != nil || w.Send != nil
	}
	rd := r.raw.Ready()
	w.Reads, w.Soft = rd.ReadStates, rd.SoftState
	w.Lost = r.observe(&rd)
	for _, m := range rd.Messages {
		r.dispatch(&w, m)
	}
	return w, true
}

// observe notes the role, and reports whether this replica ceased to lead.
func (r *Replica) observe(rd *raft.Ready) (lost bool) {
	led, term := r.state == raft.StateLeader, r.term
	if rd.SoftState != nil {
		r.state = rd.SoftState.RaftState
	}
	if rd.HardState != nil {
		r.term = rd.HardState.GetTerm()
	}
	if r.state != raft.StateCandidate {
		r.candidacy = candidacy{}
	} else if r.term != term {
		r.candidacy = candidacy{ticks: int(maxLatency / r.late.tick)}
	}
	if lost = led && (r.state != raft.StateLeader || r.term != term); lost {
		r.office, r.latencies, r.transfer = office{}, latencies{}, transfer{}
		// What is queued has not happened, and its callers hear so: see Work.Lost.
		r.queues, r.load = [Lines]queue{}, load{}
		r.held, r.early, r.changing = false, nil, false
	}
	return lost
}

// dispatch gives each message to whom raft means it for. Answers to votes are found in the
// responses of a write and not in Send, because a vote must be durable before anybody counts it.
func (r *Replica) dispatch(w *Work, m *raftpb.Message) {
	switch {
	case m.GetTo() == raft.LocalAppendThread:
		m.Responses = slices.DeleteFunc(m.Responses, forNobody)
		r.flight.launch(m)
		if entries := m.GetEntries(); len(entries) > 0 && r.state == raft.StateLeader {
			r.latencies.begin(timedAppend{entries[len(entries)-1].GetIndex(), r.mono}, r.voters)
		}
		r.explain(m.GetResponses())
		for _, response := range m.GetResponses() {
			r.late.sent(response)
		}
		r.restored = max(r.restored, m.GetSnapshot().GetMetadata().GetIndex())
		w.Append = append(w.Append, m)
	case m.GetTo() == raft.LocalApplyThread:
		w.Apply = append(w.Apply, m)
	// A follower that is taken for the leader would pass a read round on in the name of who asked. Peers
	// believe nobody who speaks for another, and who asked asks again.
	case m.GetFrom() != r.id:
	case m.GetType() == raftpb.MsgReadIndex:
		r.testify(m)
		w.Send = append(w.Send, m)
	case m.GetType() == raftpb.MsgApp:
		r.stripRepeat(m)
		w.Send = append(w.Send, m)
	default:
		r.tie.sent(m, int(2*r.late.own/r.late.tick))
		r.late.sent(m)
		w.Send = append(w.Send, m)
	}
}
