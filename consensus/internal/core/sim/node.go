package sim

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/consensus/internal/core/founding"
	"github.com/clatter-go/clatter/consensus/internal/core/replica"
	"github.com/clatter-go/clatter/consensus/internal/core/wal"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/vfs"
)

const (
	logDir       = "raft"
	segmentBytes = 16 << 10 // small, so that segments are made and cut in every run

	electionTicks = 16
)

// node is a machine with a disk, a clock and, while it is up, one process: the shell that drives a
// replica. It has the parts of a voter in package consensus, without goroutines:
//
//	work, take, do       the loop
//	write, persist       the persister
//	apply, carryOut      the applier
//	reads                the reader
//	tick                 the watchdog of the disk
//	bring, offered, swap the carrier and the receiver of snapshots
//	steer, mind          the autopilot, and who looks after the own seat
//
// Whoever changes a rule there has to change it here: only what both do alike is tested.
type node struct {
	w     *world
	at    int // place in the network
	id    uint64
	clock clock
	disk  *vfs.Mem
	boot  uint64

	wallError int64 // ns by which its wall clock is ahead

	newcomer
	founder founder
	genesis *founding.Genesis // nil until it is decided here
	kept    kept
	rotten  bool // a byte of its log was changed
	lost    bool // and its log said so: it never comes back

	frozen   bool     // stopped by a signal or asleep: what comes waits
	thaw     []func() // what came meanwhile
	slept    uint64   // own time that its monotonic clock does not count
	slow     uint64   // a write takes up to that long
	hung     bool     // or does not end
	failing  bool     // an operation of the disk failed
	host     busyHost
	timeless bool // its ticker is dead: it never notices that it leads nobody any more
	*process
}

// process is what a crash takes away.
type process struct {
	log      *wal.Log
	machine  *machine.Machine
	lastView *openView // at the last snapshot
	rep      *replica.Replica

	waking, ticked    bool
	acks, inbox       []*raftpb.Message
	asked             []request // taken up by the next turn, as are acks and inbox
	appends, applies  []*raftpb.Message
	writing, applying bool
	applied           bool // something, since the start
	queued            [replica.Lines][]request
	waiting           map[uint64][]request // by number of the entry
	entered           office               // noted by a mutant
	hint              blindHint            // noted by a mutant
	raised            versionProposal
	lead              uint64
	role              raft.StateType
	routes            map[*client]bool // whom this leader tells of what concerns its sessions
	reads             reads
	underWay          appendCheck
	snapshot          uint64            // index of the newest
	carries           map[uint64]*carry // to whom this node sends one
	arrival           arrival
	held              func() // the write that hangs
	stall             stall
	poisoned          bool // the log takes no more writes
	quiet             bool // neither heard nor hears: see tick
	autopilot
	handover int // ticks since leadership was given away because of the disk; 0 if it was not
}

func newNode(w *world, at int) *node {
	n := &node{w: w, at: at, id: uint64(at + 1), clock: w.newClock(), disk: vfs.NewMem(), slow: usualWrite}
	return n
}

func (n *node) up() bool { return n.process != nil }

// now reads the node's clocks. Like CLOCK_MONOTONIC, the monotonic one does not count suspend, so a
// leader may end sessions late but never early.
func (n *node) now() replica.Now {
	return replica.Now{Mono: n.clock.read(n.w.now) - n.slept, Wall: wallEpoch + int64(n.w.now) + n.wallError}
}

// later runs act after a delay, unless the process is gone by then. While it is
// frozen act waits.
func (n *node) later(delay uint64, act func()) {
	p := n.process
	n.w.after(delay, func() { n.runIn(p, act) })
}

func (n *node) runIn(p *process, act func()) {
	switch {
	case n.process != p:
		n.w.stats.Steps-- // a timer of an ended process is not an event
	case n.frozen:
		n.thaw = append(n.thaw, func() { n.runIn(p, act) })
	default:
		act()
	}
}

func (n *node) options() wal.Options {
	o := wal.Options{FS: n.disk, Dir: logDir, Cluster: n.genesis.Hash(), RaftID: n.id, SegmentBytes: segmentBytes, ChunkBytes: snapshotChunk}
	if n.w.short {
		o.SegmentBytes = shortSegments
	}
	return o
}

// create makes the log of a member of a cluster that was just founded.
func (n *node) create() error {
	log, err := wal.Create(n.options(), n.w.conf())
	if err != nil {
		return err
	}
	return log.Close()
}

// kill ends the process as SIGKILL does: nothing is closed, the files stay as they are.
func (n *node) kill() {
	n.w.note("kill", n.at, 0, 0)
	n.process, n.thaw, n.frozen, n.failing = nil, nil, false, false
	n.disk.Fault(nil)
}

// standing says where a node is, for reports.
func (n *node) standing() string {
	if !n.up() {
		return fmt.Sprintf("node %x is down", n.id)
	}
	return fmt.Sprintf("node %x is at %d of %d, %v under %x, group %v", n.id, n.machine.Applied(), n.w.check.applied, n.role, n.lead, n.rep.Configuration())
}

// beat is the ticker.
func (n *node) beat() {
	n.ticked = !n.timeless
	n.later(n.clock.real(n.w.tick), n.beat)
	if !n.waking {
		n.waking = true
		n.turn()
	}
}

// wake lets the loop turn soon.
func (n *node) wake() {
	if n.up() && !n.waking {
		n.waking = true
		n.later(10*microsecond+n.w.upTo(100*microsecond), n.turn)
	}
}

// turn is one turn of the loop. Now and then the scheduler takes the processor away
// in the middle of it.
func (n *node) turn() {
	early := n.now()
	if !n.w.calm && n.w.chance(n.w.faults.stalls) {
		n.later(n.w.upTo(300*millisecond), func() { n.work(early) })
		return
	}
	n.work(early)
}

// work is one turn: what has arrived first, then all that the replica asks for. The clock is
// read anew for each part, and after the commands were taken (protocol 20); early is what it
// was before, for a mutant.
func (n *node) work(early replica.Now) {
	n.waking = false
	n.take()
	for n.up() && n.w.err == nil {
		now := n.now()
		if n.w.cfg.mutant.is(staleNow) {
			now = early
		}
		work, ok := n.rep.Ready(now)
		if !ok {
			break
		}
		n.do(&work)
	}
	if n.up() {
		n.undecided()
	}
	if n.up() && n.rep.Err() != nil {
		n.dead(n.rep.Err())
	}
}

// dead is the end of a replica that found an invariant broken. A log that finds
// damage in what it reads back has done what it promises (W1).
func (n *node) dead(err error) {
	if corrupt := new(wal.CorruptError); n.rotten && errors.As(err, &corrupt) {
		n.w.stats.Reported++
		n.kill()
		n.lost = true
		return
	}
	n.w.fail("node %d: %w", n.id, err)
}

// take feeds the replica what has arrived, commands last.
func (n *node) take() {
	if n.ticked {
		n.ticked = false
		n.tick()
	}
	acks, inbox, asked := n.acks, n.inbox, n.asked
	n.acks, n.inbox, n.asked = nil, nil, nil
	for _, m := range acks {
		if err := n.rep.Step(m); err != nil {
			n.w.fail("node %d refuses its own %v: %w", n.id, m.GetType(), err)
		}
	}
	n.underWay.answered = nil
	for _, m := range inbox {
		if !n.quiet {
			n.underWay.received(m)
			_ = n.rep.Step(m) // raft has no use for some
			n.w.cfg.mutant.noteHint(n, m)
		}
	}
	n.present()
	n.raiseVersion()
	for _, r := range asked {
		n.hear(r)
	}
	n.w.cfg.mutant.overrule(n)
}

// do carries out one part. Who waits for an entry is noted before anything can apply it, and
// messages leave before the own write begins.
func (n *node) do(work *replica.Work) {
	for _, p := range work.Packed {
		for line, k := range p.Commands {
			n.waiting[p.Number] = append(n.waiting[p.Number], n.queued[line][:k]...)
			n.queued[line] = n.queued[line][k:]
		}
	}
	if work.Soft != nil {
		n.lead, n.role = work.Soft.Lead, work.Soft.RaftState
		n.w.note("role", n.at, uint64(work.Soft.RaftState), work.Soft.Lead)
		if n.role == raft.StateLeader {
			n.w.contest.elected(n)
		}
	}
	if work.Lost {
		n.abandon()
	}
	for _, m := range work.Send {
		if n.send(m); !n.up() { // a snapshot had to be made first, and the power went
			return
		}
	}
	n.decided(work.Append)
	n.stall.begin(n.w.now, len(work.Append))
	n.appends = append(n.appends, work.Append...)
	n.applies = append(n.applies, work.Apply...)
	n.write()
	n.apply()
	for _, r := range work.Reads {
		n.reads.confirm(n, r)
	}
	n.answerReads()
}

// send has every vote judged that leaves a node, also one that then gets lost (V1).
func (n *node) send(m *raftpb.Message) {
	switch {
	case m.GetType() == raftpb.MsgSnap && n.quiet:
		n.reported(m.GetTo(), false)
		return
	case m.GetType() == raftpb.MsgSnap:
		n.bring(m)
		return
	case n.quiet, m.GetTo() == phantom:
		return
	}
	to := n.w.place(m.GetTo())
	n.w.check.votes(m)
	n.underWay.sent(n.w, m)
	n.w.note("send", n.at, m.GetTo()<<8|uint64(m.GetType()), m.GetTerm()<<32|m.GetIndex())
	n.w.net.carry(message{n.at, to.at, ofRaft, m}, func() {
		if to.host.delay > 0 && to.up() {
			to.later(to.host.delay, func() { to.receive(m) })
		} else if !n.w.contest.delays(to, m) {
			to.receive(m)
		}
	})
}

// receive does not hear who was removed from the group: its id is dead, though
// its process may not know.
func (n *node) receive(m *raftpb.Message) {
	if n.up() && !(n.w.seats != nil && n.machine.Removed(m.GetFrom())) {
		n.heard = n.heard || m.GetType() == raftpb.MsgApp || m.GetType() == raftpb.MsgHeartbeat
		n.inbox = append(n.inbox, m)
		n.wake()
	}
}

// deliver brings the responses of a write or of applied entries to whom they are for. That is the
// only way on which an acknowledgement leaves a node (W1).
func (n *node) deliver(responses []*raftpb.Message) {
	for _, m := range responses {
		if replica.Swaps(m) {
			if m = n.w.cfg.mutant.rush(n, m); m != nil {
				n.applies = append(n.applies, m)
				n.apply()
			}
			continue
		}
		if m.GetTo() != n.id {
			n.send(m)
			continue
		}
		n.acks = append(n.acks, m)
		n.wake()
	}
}

// apply carries out all that is queued, once the last of it is done.
func (n *node) apply() {
	if n.applying || len(n.applies) == 0 {
		return
	}
	n.applying = true
	msgs := n.applies
	n.applies = nil
	busy := uint64(200 * microsecond)
	if n.w.short && !n.w.calm && (!n.applied || n.w.chance(50)) {
		busy = second // what a start replays takes its time, and a snapshot finds it in the queue
	}
	n.applied = true
	n.later(5*microsecond+n.w.upTo(busy), func() {
		n.applying = false
		p := n.process
		for _, m := range msgs {
			switch {
			case n.w.err != nil || n.process != p:
			case replica.Swaps(m):
				n.swap(m)
			default:
				n.carryOut(m)
			}
		}
		if n.process != p {
			return
		}
		n.saveSome()
		if n.process != p {
			return
		}
		n.answerReads()
		n.apply()
	})
}

// carryOut applies entries, and has them judged before anybody is told: a run must end at the first
// wrong state, and not at what somebody makes of it.
func (n *node) carryOut(m *raftpb.Message) {
	m = n.w.cfg.mutant.alter(n, m)
	n.w.cfg.mutant.again(n, m.GetEntries())
	outs, resp, err := n.rep.ApplyEntries(n.w.cfg.mutant.condone(n, m), nil)
	if err != nil {
		n.dead(err)
		return
	}
	n.w.note("apply", n.at, n.machine.Applied(), n.machine.Hash())
	n.w.check.applies(n, m.GetEntries())
	n.learned(m.GetEntries())
	for i := range outs {
		n.tell(&outs[i])
	}
	n.deliver(resp)
}
