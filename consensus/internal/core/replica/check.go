package replica

import (
	"fmt"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// check refuses what raft would trip over.
func (r *Replica) check(m *raftpb.Message) error {
	t, from := m.GetType(), m.GetFrom()
	switch {
	case m.GetTo() != r.id:
		return fmt.Errorf("%w: %v from %x is for %x, this is %x", ErrRefused, t, from, m.GetTo(), r.id)
	case t == raftpb.MsgStorageAppendResp && from == raft.LocalAppendThread,
		t == raftpb.MsgStorageApplyResp && from == raft.LocalApplyThread,
		acknowledges(t) && from == r.id:
		return nil // of the own disk and machine
	case !travels(t):
		return fmt.Errorf("%w: type %v from %x", ErrRefused, t, from)
	case from == raft.None || from == r.id || raft.IsLocalMsgTarget(from):
		return fmt.Errorf("%w: %v claims to be from %x", ErrRefused, t, from)
	// Raft takes a message without a term for its own, and panics when it passes on one that has a term.
	case (m.GetTerm() == 0) != (t == raftpb.MsgReadIndex):
		return fmt.Errorf("%w: %v from %x has term %d", ErrRefused, t, from, m.GetTerm())
	}
	return checkEntries(m)
}

// acknowledges reports whether raft waits with such a message until a write is durable.
func acknowledges(t raftpb.MessageType) bool {
	return t == raftpb.MsgAppResp || t == raftpb.MsgVoteResp || t == raftpb.MsgPreVoteResp
}

// travels reports whether peers send such messages to each other, or the shell does for them, as
// with a snapshot that it has received. Proposals are not forwarded, because the leader that
// packs a command stamps it; nor are wishes for another leader, which only a leader has.
func travels(t raftpb.MessageType) bool {
	switch t {
	case raftpb.MsgApp, raftpb.MsgAppResp, raftpb.MsgVote, raftpb.MsgVoteResp, raftpb.MsgPreVote, raftpb.MsgPreVoteResp,
		raftpb.MsgHeartbeat, raftpb.MsgHeartbeatResp, raftpb.MsgReadIndex, raftpb.MsgReadIndexResp,
		raftpb.MsgTimeoutNow, raftpb.MsgSnap:
		return true
	}
	return false
}

// checkEntries looks at what raft takes on trust. A read round without its id, or with half of its
// number, would make it panic; entries with a gap, or with terms that go back, would be written and
// break the log of this replica (Raft, section 5.3, Log Matching).
func checkEntries(m *raftpb.Message) error {
	entries := m.GetEntries()
	switch m.GetType() {
	case raftpb.MsgReadIndex, raftpb.MsgReadIndexResp:
		if len(entries) != 1 || entries[0] == nil {
			return fmt.Errorf("%w: %v from %x has %d ids", ErrRefused, m.GetType(), m.GetFrom(), len(entries))
		}
	// It names read rounds by a number, as the heartbeat did that it answers.
	case raftpb.MsgHeartbeatResp:
		if n := len(m.GetContext()); n != 0 && n != 8 {
			return fmt.Errorf("%w: %v from %x names read rounds in %d bytes", ErrRefused, m.GetType(), m.GetFrom(), n)
		}
	case raftpb.MsgSnap:
		if meta := m.GetSnapshot().GetMetadata(); meta.GetIndex() == 0 || meta.GetTerm() == 0 || meta.GetTerm() > m.GetTerm() {
			return fmt.Errorf("%w: a snapshot of entry %d in term %d from %x in term %d", ErrRefused, meta.GetIndex(), meta.GetTerm(), m.GetFrom(), m.GetTerm())
		}
		if err := possible(m.GetSnapshot().GetMetadata().GetConfState()); err != nil {
			return fmt.Errorf("%w: a snapshot from %x of no possible group: %w", ErrRefused, m.GetFrom(), err)
		}
	case raftpb.MsgApp:
		index, term := m.GetIndex(), m.GetLogTerm()
		for _, e := range entries {
			index++
			if e.GetIndex() != index || e.GetTerm() < term || e.GetTerm() > m.GetTerm() {
				return fmt.Errorf("%w: entry %d of term %d from %x does not follow entry %d of term %d",
					ErrRefused, e.GetIndex(), e.GetTerm(), m.GetFrom(), index-1, term)
			}
			term = e.GetTerm()
		}
	}
	return nil
}
