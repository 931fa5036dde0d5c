package replica

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// Raft counts votes by the group that it has applied, not by the newest that it has
// written. So who does not know yet that a change of the voters is committed may ask for
// the vote of one that has given its seat away, has more of the log, refuses, and cannot
// stand itself: nobody would lead ever again, although all but one answer
// (etcd-io/etcd#12359). Hence a refused vote tells up to where the log is committed. An entry
// has one index and one term wherever it is (Raft, section 5.3), so who has that entry
// knows that its own log is committed up to there, too.

// hint is what refusals have told since there was a leader.
type hint struct {
	commit uint64
	ticks  int // without a leader since the first
}

// explain adds to the refusals among responses up to where the log is committed here. That
// is what is applied: above it the disk may still have entries of an older term that are
// about to be overwritten, and their terms would name others than those that are committed.
func (r *Replica) explain(responses []*raftpb.Message) {
	for _, m := range responses {
		if !refuses(m) {
			continue
		}
		applied := r.raw.BasicStatus().Applied
		if term, err := r.log.Term(applied); err == nil {
			m.Commit, m.LogTerm = new(applied), new(term)
		}
	}
}

func refuses(m *raftpb.Message) bool {
	t := m.GetType()
	return m.GetReject() && (t == raftpb.MsgVoteResp || t == raftpb.MsgPreVoteResp)
}

// heed notes what a refusal tells, if this replica has that entry. If it lacks it, others
// have more of the log, and it is for them to be elected.
func (r *Replica) heed(m *raftpb.Message) {
	if !refuses(m) || m.GetCommit() <= r.hint.commit {
		return
	}
	if term, err := r.log.Term(m.GetCommit()); err == nil && term == m.GetLogTerm() {
		r.hint.commit = m.GetCommit()
	}
}

// adopt takes a hint after an election timeout without a leader: before, whoever stands may
// still be elected in spite of a refusal, and this would end its candidacy. Raft learns what
// is committed only by the heartbeat of a leader: this one is from nobody.
func (r *Replica) adopt() {
	if r.hint.commit == 0 {
		return
	}
	s := r.raw.BasicStatus()
	if s.Lead != raft.None || r.hint.commit <= s.GetCommit() {
		r.hint = hint{}
		return
	}
	if r.hint.ticks++; r.hint.ticks < r.patience {
		return
	}
	// Of the own term: it is taken.
	_ = r.raw.Step(&raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), To: new(r.id), Term: new(s.GetTerm()), Commit: new(r.hint.commit)})
	r.hint = hint{}
}
