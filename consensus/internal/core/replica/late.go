package replica

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

const (
	// MaxDelay is the longest scheduling delay, in ns, that a replica allows for, whatever is reported.
	MaxDelay = 2 * second

	// electionWaits is how many scheduling delays are added to an election timeout: a message and its
	// answer each wait at the socket and at the loop.
	electionWaits = 4

	// leaderPatience is how long a leader waits for a silent quorum at least. When a load begins at the
	// followers, even their report of it is late.
	leaderPatience = second

	// lateCommit is the scheduling delay from which it, and not the size of an entry, decides how long a commit takes.
	lateCommit = 50 * msec
)

// lateness keeps a replica from taking a busy process, its own or a peer's, for a failed one.
//
// Raft's timeouts are fixed numbers of ticks. So the tick that would complete an election timeout is
// withheld until an allowance for the scheduling delay has passed too. A follower allows for its own
// delay. A leader or a candidate waits for answers, and so also allows for the delay that each peer
// reported last. Withheld ticks only make timeouts longer, and no lease or read depends on them.
type lateness struct {
	tick     uint64 // ns
	election int    // ticks

	own      uint64 // this process's scheduling delay in ns
	sync     uint64 // see Replica.SyncTime
	slowDisk bool
	timer    unheard // since Raft last reset the election timer of this follower or candidate
	peers    map[uint64]*peerDelay
}

// unheard counts the ticks since something was heard.
type unheard struct {
	given  int // to Raft
	passed int // also those that were withheld or missed
}

type peerDelay struct {
	unheard
	delay    uint64
	sync     uint64 // ns; 0 unless its disk is slow
	reported bool   // false for a build that reports no delay
}

// Late reports the scheduling delay of this process in ns, and how many ticks the shell has skipped
// since its last call. The delay applies until the next call.
func (r *Replica) Late(delay uint64, missed int) {
	r.late.own = min(delay, MaxDelay)
	r.late.count(0, missed)
	r.load.late = r.state == raft.StateLeader && r.late.delaysCommits(r.voters)
}

// PeerDelay returns the scheduling delay in ns that a peer reported with its last answer. reported is
// false if the peer has not answered for longer than that delay explains, or if its build reports none.
func (r *Replica) PeerDelay(id uint64) (delay uint64, reported bool) {
	if !r.late.answers(id) {
		return 0, false
	}
	p := r.late.peers[id]
	return p.delay, p.reported
}

// SyncTime reports how many ns this replica's disk takes for a sync. It applies until the next call. The time of a
// slow disk reaches the leader with each answer to a heartbeat.
func (r *Replica) SyncTime(took uint64, slow bool) { r.late.sync, r.late.slowDisk = took, slow }

// SlowerDisk reports whether a peer would be a worse leader because of its disk: it is slow and takes longer than
// two syncs and one scheduling delay of this replica, or so long that its election could outlast the leases.
// It relies on the peer's report, because a busy leader cannot tell a slow disk
// from a distant peer or from its own delay.
func (r *Replica) SlowerDisk(id uint64) bool {
	p := r.late.peers[id]
	return p != nil && p.sync > min(2*r.late.sync+r.late.own, safeLatency)
}

func (l *lateness) count(given, passed int) {
	l.timer.given += given
	l.timer.passed += passed
	for id, p := range l.peers {
		p.given += given
		p.passed += passed
		if !l.excuses(p.unheard, electionWaits*MaxDelay) {
			delete(l.peers, id)
		}
	}
}

func (l *lateness) allowance(theirs uint64) uint64 { return electionWaits * max(l.own, theirs) }

// expiring reports whether one more tick could make Raft act on s.
func (l *lateness) expiring(s unheard) bool { return s.given >= l.election-1 }

// excuses reports whether s is shorter than an election timeout plus the allowance.
func (l *lateness) excuses(s unheard, allowance uint64) bool {
	return !l.expiring(s) || s.passed < l.election-1+int(allowance/l.tick)
}

// answers reports whether a peer was heard within an election timeout plus the allowance for its delay.
func (l *lateness) answers(id uint64) bool {
	p := l.peers[id]
	return p != nil && l.excuses(p.unheard, l.allowance(p.delay))
}

// takesTick counts a tick, and reports whether Raft gets it.
func (l *lateness) takesTick(self uint64, state raft.StateType, voters []uint64) bool {
	var wait bool
	if state == raft.StateLeader {
		wait = l.awaitsQuorum(self, voters)
	} else {
		wait = l.expiring(l.timer) && l.excuses(l.timer, l.allowance(l.awaited(state, voters)))
	}
	if wait {
		l.count(0, 1)
	} else {
		l.count(1, 1)
	}
	return !wait
}

// awaited returns the longest delay of the voters whose votes a candidate waits for.
func (l *lateness) awaited(state raft.StateType, voters []uint64) (delay uint64) {
	if state != raft.StateCandidate {
		return 0
	}
	for id, p := range l.peers {
		if slices.Contains(voters, id) && l.excuses(p.unheard, l.allowance(p.delay)) {
			delay = max(delay, p.delay)
		}
	}
	return delay
}

// awaitsQuorum reports whether a leader lacks a quorum only for want of voters that may be late.
func (l *lateness) awaitsQuorum(self uint64, voters []uint64) bool {
	least := leaderPatience - min(leaderPatience, uint64(l.election)*l.tick)
	var prompt, late int
	for _, id := range voters {
		switch p := l.peers[id]; {
		case id == self || (p != nil && !l.expiring(p.unheard)):
			prompt++
		case p != nil && l.excuses(p.unheard, max(l.allowance(p.delay), least)):
			late++
		}
	}
	quorum := len(voters)/2 + 1
	return prompt < quorum && prompt+late >= quorum
}

// delaysCommits reports whether a leader is late itself, or has no quorum without a late voter.
func (l *lateness) delaysCommits(voters []uint64) bool {
	late := 0
	for _, id := range voters {
		if p := l.peers[id]; p != nil && p.delay >= lateCommit {
			late++
		}
	}
	return l.own >= lateCommit || len(voters)-late <= len(voters)/2
}

// carriesDelay reports whether the RejectHint of such a message, which Raft does not use there, is its
// sender's scheduling delay in ns plus 1.
func carriesDelay(t raftpb.MessageType) bool {
	return t == raftpb.MsgHeartbeatResp || t == raftpb.MsgPreVoteResp || t == raftpb.MsgVoteResp
}

// sent notes an outgoing message, and adds this process's delay and slow sync to an answer.
func (l *lateness) sent(m *raftpb.Message) {
	t := m.GetType()
	if carriesDelay(t) {
		m.RejectHint = new(l.own + 1)
	}
	if t == raftpb.MsgHeartbeatResp && l.slowDisk {
		m.LogTerm = new(l.sync)
	}
	if t == raftpb.MsgPreVote || t == raftpb.MsgVote || (t == raftpb.MsgVoteResp && !m.GetReject()) {
		l.timer = unheard{}
	}
}

// received notes a message of a peer. term is this replica's.
func (l *lateness) received(m *raftpb.Message, term uint64) {
	switch t := m.GetType(); {
	case m.GetFrom() == m.GetTo():
	case t == raftpb.MsgHeartbeat || t == raftpb.MsgApp || t == raftpb.MsgSnap:
		if m.GetTerm() >= term {
			l.timer = unheard{}
		}
	case t == raftpb.MsgAppResp || carriesDelay(t):
		p := l.peers[m.GetFrom()]
		if p == nil {
			p = new(peerDelay)
			l.peers[m.GetFrom()] = p
		}
		p.unheard = unheard{}
		if hint := m.GetRejectHint(); carriesDelay(t) {
			p.delay, p.reported = min(max(hint, 1)-1, MaxDelay), hint > 0
		}
		if t == raftpb.MsgHeartbeatResp {
			p.sync = m.GetLogTerm()
		}
	}
}
