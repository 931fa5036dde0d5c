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

// hint is the highest committed entry that refusals have named since there was a leader.
type hint struct {
	index, term uint64
	ticks       int // without a leader since the first refusal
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

// heed records the entry that a refusal names, if it is on the disk. A replica that lacks it leaves
// the election to those with a longer log. The disk only selects among hints: raft may have replaced
// the entry in memory already, so adopt has raft compare it again.
//
// Raft must have accepted m. This replica's term is then at least the one in which the entry was
// committed, so every leader that it still answers has the entry.
func (r *Replica) heed(m *raftpb.Message) {
	if !refuses(m) || m.GetCommit() <= r.hint.index {
		return
	}
	if term, err := r.log.Term(m.GetCommit()); err == nil && term == m.GetLogTerm() {
		r.hint.index, r.hint.term = m.GetCommit(), term
	}
}

// adopt commits up to the hint after an election timeout without a leader. Doing so earlier could end
// a candidacy that would succeed despite the refusal.
//
// The hint reaches raft as an empty append from nobody, because raft commits on an append only if its
// own log has that index and term. A heartbeat would commit whatever entry is at the index.
func (r *Replica) adopt() {
	if r.hint.index == 0 {
		return
	}
	s := r.raw.BasicStatus()
	if s.Lead != raft.None || r.hint.index <= s.GetCommit() {
		r.hint = hint{}
		return
	}
	if r.hint.ticks++; r.hint.ticks < r.patience {
		return
	}
	// Raft returns no error for an append of its own term. dispatch drops the response.
	_ = r.raw.Step(&raftpb.Message{
		Type: raftpb.MsgApp.Enum(), To: new(r.id), Term: new(s.GetTerm()),
		Index: new(r.hint.index), LogTerm: new(r.hint.term), Commit: new(r.hint.index),
	})
	r.hint = hint{}
}

// forNobody reports whether m answers a message that was stepped without a sender.
func forNobody(m *raftpb.Message) bool { return m.GetTo() == raft.None }
