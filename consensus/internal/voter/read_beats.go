package voter

import (
	"bytes"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// readBeats thins out the heartbeats that confirm reads at the leader. Raft sends one to every member
// for each read round, but a round needs only a quorum. So while rounds follow each other closely,
// they go to the voters that answered first, and the others get the newest heartbeat once in linger.
// To Raft that is a late or lost message. If a quick voter fails, a round waits for linger at most.
//
// It belongs to the loop.
type readBeats struct {
	round    []byte   // context of the newest heartbeat of a read round
	answered []uint64 // voters that have confirmed it, while they are no quorum yet
	quick    []uint64 // the first that completed a quorum, in the last round that had one
	members  []beatState
}

type beatState struct {
	id   uint64
	sent time.Time
	held *raftpb.Message // nil for none
}

func (b *readBeats) of(id uint64) *beatState {
	for i := range b.members {
		if b.members[i].id == id {
			return &b.members[i]
		}
	}
	b.members = append(b.members, beatState{id: id})
	return &b.members[len(b.members)-1]
}

// hear takes note of a message from a peer.
func (b *readBeats) hear(m *raftpb.Message, conf *raftpb.ConfState) {
	from, voters := m.GetFrom(), conf.GetVoters()
	if m.GetType() != raftpb.MsgHeartbeatResp || b.round == nil || !bytes.Equal(m.GetContext(), b.round) ||
		len(conf.GetVotersOutgoing()) > 0 || !slices.Contains(voters, from) || slices.Contains(b.answered, from) {
		return
	}
	b.answered = append(b.answered, from)
	if len(b.answered) >= len(voters)/2 {
		b.quick, b.answered, b.round = b.answered, b.quick[:0], nil
	}
}

// sift takes the heartbeats that can wait out of msgs.
func (b *readBeats) sift(msgs []*raftpb.Message, now time.Time) []*raftpb.Message {
	return slices.DeleteFunc(msgs, func(m *raftpb.Message) bool {
		if m.GetType() != raftpb.MsgHeartbeat || len(m.GetContext()) == 0 {
			return false
		}
		if !bytes.Equal(m.GetContext(), b.round) {
			b.round, b.answered = m.GetContext(), b.answered[:0]
		}
		to := b.of(m.GetTo())
		if len(b.quick) > 0 && !slices.Contains(b.quick, to.id) && now.Sub(to.sent) < linger {
			to.held = m
			return true
		}
		to.sent, to.held = now, nil
		return false
	})
}

// release returns the heartbeats that are due.
func (b *readBeats) release(now time.Time) (due []*raftpb.Message) {
	for i := range b.members {
		if to := &b.members[i]; to.held != nil && now.Sub(to.sent) >= linger {
			due, to.sent, to.held = append(due, to.held), now, nil
		}
	}
	return due
}

// next returns when the first heartbeat is due, or latest if that is sooner.
func (b *readBeats) next(latest time.Time) time.Time {
	for _, to := range b.members {
		if due := to.sent.Add(linger); to.held != nil && due.Before(latest) {
			latest = due
		}
	}
	return latest
}
