package voter

import (
	"context"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/consensus/internal/core/replica"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/lag"
)

// loop is what only the loop goroutine touches.
type loop struct {
	rep     *replica.Replica
	queued  [replica.Lines][]protocol.Proposal // taken by the replica and not packed yet, in order
	lead    uint64                             // raft id of the leader, 0 for none
	role    raft.StateType
	herald  herald
	beats   readBeats
	ticks   uint64
	elected uint64            // tick at which this replica was first seen to lead
	active  map[uint64]uint64 // at the leader: tick at which each follower was last known active
	since   map[uint64]uint64 // at the leader: tick at which each follower was first seen
	pulse   map[uint64]uint64 // at the leader: tick at which each follower last answered a heartbeat
	landing *landing          // a received snapshot that raft was just given; nil for none
	// handover counts the ticks since leadership was given away because of
	// the disk; 0 if it was not.
	handover int
	sealed   bool // see Voter.Seal

	warnedOfDisk time.Time

	ticked time.Time // up to here time was given to the replica
	rest   int       // ticks that may be given together: so many were planned, see restful
	silent int       // ticks since the last word of the leader
	busy   bool      // something was written or applied since the last tick
}

// run is the loop: the only goroutine that touches the replica. It never waits for anything but its
// bell and its clock. Each turn has three parts:
//
//	pass  time goes by for the replica
//	take  it hears what the disk, the peers and the callers have brought
//	work  it says what is to be written, sent and applied, until it has no more
func (v *Voter) run(ctx context.Context) {
	defer v.leaveOffice()
	v.loop.ticked, v.loop.rest = time.Now(), 1
	timer := time.NewTimer(v.pace.Tick)
	defer timer.Stop()
	wake := v.loop.ticked.Add(v.pace.Tick) // when the timer fires
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
			wake = time.Time{}
		case <-v.bell:
			lag.Yield()
		}
		v.pass(time.Now())
		v.take()
		v.work()
		if err := v.loop.rep.Err(); err != nil {
			v.poison(err)
			return
		}
		v.loop.rest = v.restful()
		// One that fires too early does no harm, so it is only set when it would be too late.
		next := v.loop.herald.next(v.loop.ticked.Add(time.Duration(v.loop.rest) * v.pace.Tick))
		next = v.loop.beats.next(next)
		// What is due between two ticks, a delayed task perhaps, is not to wait for the second.
		if due := v.loop.rep.Rest(); v.loop.role == raft.StateLeader && due > 0 && due < uint64(v.pace.Tick) {
			if at := time.Now().Add(time.Duration(due)); at.Before(next) {
				next = at
			}
		}
		if wake.IsZero() || next.Before(wake) {
			timer.Reset(time.Until(next))
			wake = next
		}
	}
}

// take hands everything that has arrived to the replica: acknowledgements of our
// own disk first, commands last, so that their entry's stamp is read after them.
func (v *Voter) take() {
	rep := v.loop.rep
	for _, m := range v.acks.Take() {
		v.step(m)
	}
	for _, m := range v.inbox.Take() {
		// Only leaders send these. Who hears none of them may have lost the leader,
		// or its own seat: see mind.
		if t := m.GetType(); t == raftpb.MsgHeartbeat || t == raftpb.MsgApp || t == raftpb.MsgSnap {
			v.heard.Store(true)
			if m.GetTerm() >= rep.Term() { // that of a deposed leader puts no election off
				v.loop.silent = 0
			}
		}
		if !v.quiet.Load() && !v.withholds(m) {
			v.loop.herald.hear(m)
			v.loop.beats.hear(m, v.conf.Load())
			if m.GetType() == raftpb.MsgHeartbeatResp && v.loop.pulse != nil {
				v.loop.pulse[m.GetFrom()] = v.loop.ticks
			}
			v.step(m)
		}
	}
	for _, fn := range v.orders.Take() {
		fn()
	}
	var refused []protocol.Proposal
	props := v.props.Take()
	for i, p := range props {
		if line := v.loop.lineOf(&p); v.accepts(&p) && rep.Enqueue(line, p.Cmd) {
			v.loop.queued[line] = append(slices.Grow(v.loop.queued[line], len(props)-i), p)
			continue
		}
		refused = append(refused, p)
	}
	tell(refused, protocol.NotTaken)
}

// step only notes an error: a message that raft refuses does no harm, and the end of the replica
// shows in its Err after this turn.
func (v *Voter) step(m *raftpb.Message) {
	if err := v.loop.rep.Step(m); err != nil {
		v.cfg.Logger.Debug("consensus: a raft message is dropped", "type", m.GetType(), "from", m.GetFrom(), "err", err)
	}
}

// work does what the replica asks for. None of it is done here: writes go to the persister, entries
// to the applier and messages to the senders. Their queues need no bound, since raft hands out only
// so much that is not acknowledged.
func (v *Voter) work() {
	for {
		w, ok := v.loop.rep.Ready(v.now())
		if !ok {
			break
		}
		v.pack(w.Packed)
		if w.Soft != nil {
			v.loop.lead, v.loop.role = w.Soft.Lead, w.Soft.RaftState
		}
		if w.Conf != nil {
			v.regroup(w.Conf)
			v.loop.beats = readBeats{}
		}
		if w.Lost {
			v.leaveOffice()
		}
		// Before our own write is begun, so that the disks of the followers work at the
		// same time as ours (thesis of D. Ongaro, section 10.2.1). What must not leave
		// before it is not in Send.
		v.announce(&w)
		v.landed(w.Append, false)
		if len(w.Append) > 0 {
			v.stall.begin(len(w.Append))
			v.appends.Put(w.Append...)
		}
		v.loop.busy = v.loop.busy || len(w.Append) > 0 || len(w.Apply) > 0
		if len(w.Apply) > 0 {
			v.applies.Put(w.Apply...)
		}
		for _, r := range w.Reads {
			if round, own := roundOf(r.RequestCtx, v.proposer); own {
				v.confirm(confirmed{round, r.Index})
			}
		}
	}
	now := time.Now()
	v.send(v.loop.herald.release(now)...)
	v.send(v.loop.beats.release(now)...)
	v.landed(nil, true)
	v.settle()
}

// pack notes whose commands are in which entry, before that entry can be applied.
func (v *Voter) pack(packed []replica.Packed) {
	for _, p := range packed {
		v.waiting.add(p.Number, v.loop.leave(p.Commands))
	}
}

// leave takes so many proposals from the head of each line.
func (l *loop) leave(heads [replica.Lines]int) (batch []protocol.Proposal) {
	for line, n := range heads {
		queued := l.queued[line]
		// Of no more capacity, or the next line would be appended over the rest.
		head := queued[:n:n]
		if l.queued[line] = queued[n:]; n == len(queued) {
			l.queued[line] = nil // the array goes to the waiters
		}
		switch {
		case len(batch) == 0 && n == len(queued):
			batch = head
		case n > 0:
			batch = append(batch, head...)
			clear(head) // or a line that never empties would keep the commands that have left it
		}
	}
	return batch
}

// announce sends the messages of w, but for commit notices and heartbeats that can wait.
func (v *Voter) announce(w *replica.Work) {
	l, now := &v.loop, time.Now()
	v.send(l.herald.sift(l.beats.sift(w.Send, now), len(l.queued[replica.Prompt])+len(l.queued[replica.Writes]) > 0, now)...)
	if slices.ContainsFunc(w.Apply, regroups) {
		v.send(l.herald.reset(now)...)
	}
}

// confirm hands a finished read round to the reader, which may have given it up. The loop must not
// wait for it: a round that finds no room is one that got lost, and is repeated.
func (v *Voter) confirm(c confirmed) {
	select {
	case v.confirmed <- c:
	default:
	}
}

func (v *Voter) now() replica.Now {
	// One reading for both: the machine takes a difference between them for time without a leader.
	now := time.Now()
	return replica.Now{Mono: uint64(now.Sub(v.epoch)), Wall: now.UnixNano()}
}

// tell answers commands that have no result.
func tell(batch []protocol.Proposal, what protocol.Verdict) {
	var last protocol.Sink
	for _, p := range batch {
		p.Sink.Answer(p.ID, what, nil)
		if last != nil && last != p.Sink {
			last.Flush()
		}
		last = p.Sink
	}
	if last != nil {
		last.Flush()
	}
}
