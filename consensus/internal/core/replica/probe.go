package replica

import (
	"maps"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// unanswered keeps a leader from sending the same entries again while they are still under way.
//
// Until a follower has confirmed where its log ends, Raft repeats its append, with up to
// maxAppendMsg bytes, at every response to a heartbeat. Heartbeats overtake appends and do not wait
// for the disk, so a slow follower would be sent copies faster than it can take them. The first
// append at a position is therefore sent whole, and the repeats without entries. If the first was
// lost, the follower answers a repeat, and Raft then sends the entries.
//
// The map has, by follower, the position of the last append that it has not answered.
type unanswered map[uint64]position

// position is where an append begins: the leader's term, and the index before its entries.
type position struct{ term, index uint64 }

func positionOf(m *raftpb.Message) position { return position{m.GetTerm(), m.GetIndex()} }

// settle takes note of a follower's MsgAppResp.
func (p unanswered) settle(m *raftpb.Message) {
	if p[m.GetFrom()] == positionOf(m) {
		delete(p, m.GetFrom())
	}
}

// answersEarlierTerm reports whether a MsgAppResp only tells this leader a term that it knows. A follower
// answers a late append of an earlier term with the present term and index 0. If the same node leads again,
// Raft takes that for an acknowledgement, and sends the follower the whole log or a snapshot.
func (r *Replica) answersEarlierTerm(m *raftpb.Message) bool {
	return m.GetIndex() == 0 && m.GetTerm() == r.raw.BasicStatus().GetTerm() && r.unanswered[m.GetFrom()] != positionOf(m)
}

// keepMembers forgets the followers that have left the group.
func (p unanswered) keepMembers(conf *raftpb.ConfState) {
	members := slices.Concat(conf.GetVoters(), conf.GetVotersOutgoing(), conf.GetLearners())
	maps.DeleteFunc(p, func(id uint64, _ position) bool { return !slices.Contains(members, id) })
}

// stripRepeat removes the entries from an outgoing MsgApp that repeats an unanswered one.
func (r *Replica) stripRepeat(m *raftpb.Message) {
	switch at := positionOf(m); {
	case r.unanswered[m.GetTo()] == at:
		m.Entries = nil
	// An empty probe counts too: its answer makes Raft send all that follows it, even if a later
	// probe has carried that.
	case len(m.GetEntries()) > 0 || r.probing(m):
		r.unanswered[m.GetTo()] = at
	}
}

// probing reports whether Raft waits for the answer to m before it sends that follower anything later.
func (r *Replica) probing(m *raftpb.Message) (waits bool) {
	if r.state != raft.StateLeader { // stepping down has reset every follower to a probe
		return false
	}
	r.raw.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		waits = waits || (id == m.GetTo() && p.State == tracker.StateProbe && p.Next == m.GetIndex()+1)
	})
	return waits
}
