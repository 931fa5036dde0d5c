package voter

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// linger is for how long the news of a commit waits for an entry to go with.
const linger = 2 * time.Millisecond

// unwatched is the Context of an acknowledgement from a follower that has no watchers. Raft has no use
// for that field there.
const unwatched = "u"

// herald decides when the leader tells a follower how far the log is committed. Raft does so at once, by
// an append without entries. For a lone caller those and what QUIC answers to them are nearly half of all
// packets, although callers are answered by the leader and the next entry says as much. So such a notice
// is kept back until
//
//	another append goes to that follower   which replaces it
//	anything else goes there               the answer to a read round above all, which waits for it
//	the voters change                      who is removed is sent nothing afterwards
//	linger has passed
//
// A follower with watchers is told at once, unless the next entry is queued already. To raft all of this
// is a message that is late or lost. The herald belongs to the loop.
type herald struct{ followers []*hearer }

// hearer is what the herald knows of one follower.
type hearer struct {
	id      uint64
	sent    uint64          // index of the last entry that went there
	patient bool            // it has no watchers, by its last acknowledgement
	notice  *raftpb.Message // kept back; nil for none
	due     time.Time       // of the notice
}

func (h *herald) of(id uint64) *hearer {
	for _, f := range h.followers {
		if f.id == id {
			return f
		}
	}
	f := &hearer{id: id}
	h.followers = append(h.followers, f)
	return f
}

// hear takes note of a message from a peer.
func (h *herald) hear(m *raftpb.Message) {
	if isAck(m) {
		h.of(m.GetFrom()).patient = string(m.GetContext()) == unwatched
	}
}

// sift takes the notices that can wait out of msgs. more says that commands are queued.
func (h *herald) sift(msgs []*raftpb.Message, more bool, now time.Time) []*raftpb.Message {
	msgs = slices.DeleteFunc(msgs, func(m *raftpb.Message) bool {
		return m.GetType() == raftpb.MsgApp && h.of(m.GetTo()).keeps(m, more, now)
	})
	for _, m := range msgs {
		if m.GetType() != raftpb.MsgApp {
			h.of(m.GetTo()).due = now
		}
	}
	return msgs
}

// keeps reports whether an append is kept back.
func (f *hearer) keeps(m *raftpb.Message, more bool, now time.Time) bool {
	if n := len(m.GetEntries()); n > 0 {
		f.sent = m.GetIndex() + uint64(n)
	}
	// An empty one at another index looks for where the follower's log ends.
	if m.GetIndex() != f.sent || !f.patient && !more {
		f.notice = nil
		return false
	}
	if f.notice == nil {
		f.due = now.Add(linger)
	}
	f.notice = m
	return true
}

// release returns the notices that are due at a time.
func (h *herald) release(at time.Time) (notices []*raftpb.Message) {
	for _, f := range h.followers {
		if f.notice != nil && !f.due.After(at) {
			notices, f.notice = append(notices, f.notice), nil
		}
	}
	return notices
}

// reset returns all notices and forgets the followers.
func (h *herald) reset(now time.Time) []*raftpb.Message {
	notices := h.release(now.Add(linger))
	h.followers = nil
	return notices
}

// next returns when the first notice is due, or latest if that is sooner.
func (h *herald) next(latest time.Time) time.Time {
	for _, f := range h.followers {
		if f.notice != nil && f.due.Before(latest) {
			latest = f.due
		}
	}
	return latest
}

// regroups reports whether a message for the applier has a change of the voters.
func regroups(m *raftpb.Message) bool {
	return slices.ContainsFunc(m.GetEntries(), func(e *raftpb.Entry) bool { return e.GetType() != raftpb.EntryNormal })
}
