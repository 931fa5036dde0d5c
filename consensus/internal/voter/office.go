package voter

import (
	"time"

	"go.etcd.io/raft/v3"

	"github.com/clatter-go/clatter/consensus/internal/core/replica"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
)

// restful returns how many ticks the loop may sleep. An idle replica that woke up for each of them
// would spend as much of the processor on that as on all the rest.
//
// Nothing happens before the last of them. A leader writes nothing by itself before; its heartbeats
// may then be almost two of their intervals apart, and an election timeout has at least four. A
// follower starts no election earlier than Election ticks after the last word of its leader, and is
// given the ones around that singly.
func (v *Voter) restful() int {
	l := &v.loop
	rest := 1
	switch {
	case l.busy || v.stall.waits() || v.quiet.Load() || v.poisoned():
	case l.role == raft.StateLeader:
		rest = int(min(l.rep.Rest()/uint64(v.pace.Tick), uint64(v.pace.Heartbeat)))
	case l.role == raft.StateFollower && l.lead != 0:
		rest = min(v.pace.Election/2, v.pace.Election-1-l.silent)
	}
	return max(rest, 1)
}

// pass gives the replica the ticks that have passed, before it is told what has arrived
// meanwhile: or else the time before a heartbeat would count as silence after it. After a stall
// there are as many as were planned, not a burst that would make a follower's election timer
// run faster than time.
func (v *Voter) pass(now time.Time) {
	l := &v.loop
	passed := int(now.Sub(l.ticked) / v.pace.Tick)
	if passed == 0 {
		return
	}
	l.ticked = l.ticked.Add(time.Duration(passed) * v.pace.Tick)
	// On a busy machine the loop is always a little late, which excuses no disk.
	if late := passed - l.rest; late >= v.pace.Election {
		v.stall.excuse(time.Duration(late) * v.pace.Tick)
	}
	l.rep.Late(uint64(v.delay()), max(0, passed-l.rest))
	v.tick(min(passed, l.rest))
}

// tick gives the replica so many ticks of time, and watches the disk.
//
// With asynchronous storage, a leader whose disk hangs would keep sending heartbeats and never be
// replaced (protocol 8). These figures are for LAN pace. A busy host adds an allowance for its scheduling delay.
//
//	  0 ms  a write begins
//	500 ms  DiskStall: if a quorum of others has written it promptly, the leader starts a transfer
//	820 ms  if that transfer has failed, the leader is silent until the disk answers
//	   3 s  any other leader takes the same two steps, and a follower goes silent
//
// Silence is no tick and no message in or out, because every read round would reset the
// election timers of the others.
func (v *Voter) tick(n int) {
	l := &v.loop
	l.ticks += uint64(n)
	l.silent += n
	l.busy = false
	stuck := l.rep.WatchDisk(uint64(v.stall.age()), uint64(v.pace.DiskStall+v.diskAllowance())) || v.poisoned()
	switch {
	case l.sealed:
	case !stuck:
		l.handover = 0
		v.quiet.Store(false)
	case l.handover == 0 && l.role == raft.StateLeader:
		if !v.poisoned() { // that has a cause of its own, which is logged
			v.cfg.Logger.Warn("consensus: the disk does not answer: leadership is given away", "after", v.stall.age())
		}
		v.transfer()
		l.handover = 1
	case l.handover < v.pace.Election && l.role == raft.StateLeader:
		l.handover++
	default:
		v.silence()
	}
	if !v.quiet.Load() {
		for range n {
			l.rep.Tick()
		}
	}
	v.noteSlowDisk()
	v.reportSyncTime()
	v.publish()
}

func (v *Voter) poisoned() bool {
	select {
	case <-v.broken:
		return true
	default:
		return false
	}
}

// silence keeps the replica from being heard. A follower with a hung disk is
// silent, too: it could acknowledge nothing, and must not keep a read round alive.
func (v *Voter) silence() {
	if v.quiet.Swap(true) {
		return
	}
	v.leaveOffice()
}

// transfer hands the leadership to the follower that lacks least.
func (v *Voter) transfer() {
	best, least := uint64(0), uint64(0)
	var now view
	v.followers(&now)
	for id, behind := range now.lag {
		if best == 0 || behind < least || behind == least && id < best {
			best, least = id, behind
		}
	}
	if best != 0 {
		v.loop.rep.Transfer(best)
	}
}

// followers fills in, at the leader, what is known of the others: how far each has the
// log, how many entries each live voter lacks, and up to where all have it, except those
// that were not heard for deadTicks. Live is who was active within an election timeout
// and the allowance for its and this node's scheduling delay. Raft clears its own flag at the end of each, so the flag alone would call everybody
// dead for a moment.
func (v *Voter) followers(view *view) {
	l := &v.loop
	s := l.rep.Status()
	if s.RaftState != raft.StateLeader {
		l.active, l.pulse = nil, nil
		v.aside.Settle(0)
		return
	}
	v.aside.Settle(s.Applied)
	if l.active == nil {
		l.active, l.since, l.pulse, l.elected = map[uint64]uint64{}, map[uint64]uint64{}, map[uint64]uint64{}, l.ticks
	}
	for id := range l.since {
		if _, member := s.Progress[id]; !member {
			delete(l.active, id)
			delete(l.since, id)
			delete(l.pulse, id)
		}
	}
	last := s.Progress[v.id].Match
	view.lag, view.group = map[uint64]uint64{}, map[uint64]standing{}
	view.match, view.commit = last, s.GetCommit()
	view.busy = l.rep.Changing() || len(s.Config.Voters[1]) > 0
	for id, p := range s.Progress {
		if p.RecentActive {
			l.active[id] = l.ticks
		}
		if _, seen := l.since[id]; !seen {
			l.since[id] = l.ticks
		}
		// A new leader has heard from nobody yet, so that silence counts from its election.
		if l.ticks-max(l.active[id], l.elected) < deadTicks {
			view.match = min(view.match, p.Match)
		}
		at, ever := l.active[id]
		ns, reported := l.rep.PeerDelay(id)
		delay := time.Duration(ns)
		live := id == v.id || ever && l.ticks-at <= uint64(v.pace.Election+v.ticksIn(v.allowance(delay)))
		heard := live && at > l.since[id]+uint64(v.pace.Election)
		pulse, answered := l.pulse[id]
		prompt := answered && !p.IsLearner && l.ticks-pulse <= uint64(v.pace.Election/2)
		view.group[id] = standing{match: p.Match, active: live, heard: heard, prompt: prompt, delay: delay, reportsDelay: reported, fasterDisk: l.rep.FasterDisk(id), slowerDisk: l.rep.SlowerDisk(id)}
		if live && id != v.id && !p.IsLearner {
			view.peerDelay = max(view.peerDelay, delay)
			// It may have synced more than we have, because all disks write at the same time.
			view.lag[id] = last - min(last, p.Match)
		}
	}
}

// settle compares what the replica is with what callers were told. An office begins not with the
// election but when the first entry of the term is applied: before, the leader does not know all
// that was committed, and could answer a read from the past.
func (v *Voter) settle() {
	l := &v.loop
	serving := l.role == raft.StateLeader && l.rep.Serving() && !v.quiet.Load()
	o := v.office()
	term := l.rep.Term()
	if o != nil && (!serving || o.term != term) {
		v.leaveOffice()
		o = nil
	}
	if serving && o == nil {
		// Before the office is visible: leaving nodes must not be answered from an earlier term.
		v.leaving.clear()
		v.publish()
		v.seat.Store(&office{voter: v, term: term, over: make(chan struct{}), versionSettled: make(chan struct{})})
		v.hint.Learn(term, v.cfg.Name)
		v.host.Wake()
		if len(v.conf.Load().GetVoters()) > 1 { // the only voter has nobody to tell apart
			v.cfg.Logger.Info("consensus: this node leads", "node", v.cfg.Name, "term", term)
		}
		return
	}
	was := v.view.Load()
	if was.leader != l.lead || was.term != term || was.elected != (l.role == raft.StateLeader) {
		if name := v.peers.name(l.lead); name != "" && l.lead != v.id {
			v.hint.Learn(term, name)
		}
		v.publish()
		v.host.Wake()
	}
}

// leaveOffice tells every waiter that nobody knows what became of its command, and every queued one
// that nothing did, and only then ends the office: who sees it over may rely on that.
func (v *Voter) leaveOffice() {
	v.waiting.fail()
	// Or an entry would hold commands whose callers were told that it does not.
	v.loop.rep.DropQueued()
	for line, queued := range v.loop.queued {
		tell(queued, protocol.NotTaken)
		v.loop.queued[line] = nil
	}
	if o := v.seat.Swap(nil); o != nil {
		close(o.over)
		v.publish()
		v.host.Wake()
	}
}

// publish shows the outside what the loop knows: a copy that nobody changes, so that it is read
// without a lock and without waiting for the loop.
func (v *Voter) publish() {
	l := &v.loop
	now := &view{leader: l.lead, term: l.rep.Term(), elected: l.role == raft.StateLeader}
	now.leaderSilent = !now.elected && l.silent >= 2*v.pace.Election+v.ticksIn(v.allowance(0))
	now.leaderLate = !now.elected && l.silent >= v.pace.Election
	now.queued = len(l.queued[replica.Writes]) + len(l.queued[replica.Bulk])
	v.followers(now)
	v.view.Store(now)
}
