package sim

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// phantom is the sender of a mutant's messages. No node has this id, but it maps to a place,
// because clients are redirected to it.
const phantom = (directory-2)*directory + 1

// blindHint is the commit index that a refused vote has named, without the term of its entry.
type blindHint struct {
	index uint64
	ticks int // without a leader
}

// noteHint records the index in a refused vote if the disk has that entry.
func (m mutant) noteHint(n *node, msg *raftpb.Message) {
	vote := msg.GetType() == raftpb.MsgVoteResp || msg.GetType() == raftpb.MsgPreVoteResp
	if m != hintWithoutTerm || !vote || !msg.GetReject() || msg.GetCommit() <= n.hint.index {
		return
	}
	if term, err := n.log.Term(msg.GetCommit()); err == nil && term == msg.GetLogTerm() {
		n.hint.index = msg.GetCommit()
	}
}

// commitHint commits that index with a heartbeat, which compares no term. It runs after the replica's
// own tick, so it acts only where the replica has declined the hint.
func (m mutant) commitHint(n *node) {
	if m != hintWithoutTerm || n.hint.index == 0 {
		return
	}
	s := n.rep.Status()
	if s.Lead != raft.None || n.hint.index <= s.GetCommit() {
		n.hint = blindHint{}
		return
	}
	n.hint.ticks++
	if n.hint.ticks < electionTicks {
		return
	}
	// A fatal error shows in the replica's Err at the end of the turn.
	_ = n.rep.Step(&raftpb.Message{
		Type: raftpb.MsgHeartbeat.Enum(), From: new(uint64(phantom)), To: new(n.id), Term: new(s.GetTerm()), Commit: new(n.hint.index),
	})
	n.hint = blindHint{}
}
