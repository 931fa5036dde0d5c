package replica

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// ReadIndex starts a round of confirmation: if Work.Reads brings id back with an
// index, a read of a machine that has applied that index sees everything that was
// acknowledged before this call. Rounds get lost without notice, with a message or
// a leader. The shell tries again with an id that it never used: the answer to an
// old one would be stale (etcd-io/etcd#20418).
func (r *Replica) ReadIndex(id []byte) {
	defer r.contain("start a read round")
	switch {
	case r.err != nil:
	case r.fresh():
		r.hold(&raftpb.Message{Type: raftpb.MsgReadIndex.Enum(), From: new(r.id), To: new(r.id), Entries: []*raftpb.Entry{{Data: id}}})
	default:
		r.raw.ReadIndex(id)
	}
}

// hold keeps a read round until this leader serves, or drops it if there are many.
func (r *Replica) hold(m *raftpb.Message) {
	if len(r.early) < maxEarlyReads {
		r.early = append(r.early, m)
	}
}

// fresh reports whether this replica leads and has not applied the first entry of
// its term. It does not know then how far the log is committed, and a single voter
// would still answer a read at once, from before the writes that it acknowledged
// until it was restarted.
func (r *Replica) fresh() bool {
	return !r.office.serving && r.raw.BasicStatus().RaftState == raft.StateLeader
}

// A read may be served at the leader's commit index once a majority is known to have been in the
// leader's term after the read began: no later leader can have acknowledged anything before it then
// (thesis of D. Ongaro, section 6.4). Raft learns that from a round of heartbeats. But a follower that
// asks can say which term it is in, and of three voters it and the leader are a majority:
//
//	by heartbeats   ask, 2 heartbeats, 2 responses, answer   two round trips
//	by a witness    ask, answer                              one
//
// Neither relies on a clock.

// testify adds the own term to a request for a read round. It goes as LogTerm, which raft ignores
// there: a leader that knows of no witnesses sends its heartbeats.
func (r *Replica) testify(ask *raftpb.Message) { ask.LogTerm = new(r.term) }

// witnessed returns the answer to a follower's read round if that needs no heartbeats, else nil.
func (r *Replica) witnessed(ask *raftpb.Message) *raftpb.Message {
	s := r.raw.BasicStatus()
	// The office is as of the last Ready, and a vote for somebody else may have been stepped since.
	leads := r.office.serving && s.RaftState == raft.StateLeader && s.GetTerm() == r.term
	if !leads || ask.GetLogTerm() != r.term || !r.majorityWith(ask.GetFrom()) {
		return nil
	}
	return &raftpb.Message{
		Type: raftpb.MsgReadIndexResp.Enum(), From: new(r.id), To: ask.From,
		Term: new(r.term), Index: new(s.GetCommit()), Entries: ask.Entries,
	}
}

// majorityWith reports whether this replica and one other are a quorum.
func (r *Replica) majorityWith(other uint64) bool {
	return !r.joint && len(r.voters) <= 3 && slices.Contains(r.voters, r.id) && slices.Contains(r.voters, other)
}
