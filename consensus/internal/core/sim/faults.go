package sim

import (
	"math"
	"path/filepath"
	"syscall"

	"github.com/clatter-go/clatter/internal/vfs"
)

// fault is a kind of trouble.
type fault uint8

const (
	crashNode   fault = iota // a process ends, perhaps with its power
	tearWrite                // the power goes in the middle of an operation of a disk
	blackout                 // all nodes lose their power at once
	freezeNode               // a process is stopped
	suspendNode              // a whole machine is: its monotonic clock stands still
	cutNode                  // a node is alone
	splitNet                 // everybody is on one of two sides
	oneWay                   // of a link only one direction works
	slowDisk
	hungDisk   // no write ends
	fullDisk   // there is no room for the next segment
	brokenDisk // an operation fails: the log is poisoned
	rottenDisk // a byte changes while the node is down
	transfer   // the leadership goes to another
	storm      // and does so again and again
	snapshot   // a node writes one, and the log is cut
	silenceClient
	lagClient
	freezeClient
	suspendClient
	wallStep       // a wall clock is set
	strandedLeader // a leader and a follower do not notice that they are cut off
	lateNode       // a host program fills the processors
	faultKinds
)

// What only happens where votes change hands.
const (
	wipeNode     fault = faultKinds + iota // a directory is lost: its node comes back as a newcomer
	loseNode                               // a node never comes back
	leaveNode                              // a node gives its vote away and goes
	foolishOrder                           // a leader proposes what must be refused
	allFaults
)

// faults breaks things at random and mends them again. Each seed has a few kinds of
// faults and not the others, so that each kind is also seen alone.
type faults struct {
	w      *world
	ttl    uint64 // of all sessions
	stalls int    // one turn of a loop in so many is interrupted
	pause  uint64 // between two strikes, up to
	kinds  []fault
	acts   [allFaults]func() bool
}

// newFaults draws the kinds of faults for a run. Some runs have only client faults and wall-clock steps,
// because an election extends sessions and would hide an owner that uses its lease for too long.
func newFaults(w *world) faults {
	f := faults{w: w, ttl: []uint64{600 * millisecond, second, 2 * second}[w.rnd.IntN(3)], stalls: 1 << 30, pause: w.between(200*millisecond, 1500*millisecond)}
	if w.cfg.quiet || w.cfg.Contested {
		return f
	}
	if w.chance(2) || w.cfg.narrow {
		f.stalls = 20 + w.rnd.IntN(300)
	}
	if len(w.cfg.kinds) > 0 {
		f.kinds, f.pause = w.cfg.kinds, 500*millisecond
		return f
	}
	if w.cfg.narrow || !w.cfg.Seats && w.chance(3) {
		f.kinds = []fault{silenceClient, silenceClient, lagClient, lagClient, freezeClient, suspendClient, wallStep}
		f.pause = f.ttl
		return f
	}
	for kind := range faultKinds {
		if w.chance(2) {
			f.kinds = append(f.kinds, kind)
		}
	}
	f.unseat()
	return f
}

// wire binds each kind to its method. f must not be copied afterwards.
func (f *faults) wire() {
	f.acts = [allFaults]func() bool{
		wipeNode: f.wipe, loseNode: f.loseNode, leaveNode: f.leave, foolishOrder: f.order,
		crashNode: f.crash, tearWrite: f.tear, blackout: f.blackout, freezeNode: f.freeze, suspendNode: f.suspend,
		cutNode: f.cut, splitNet: f.split, oneWay: f.oneWay, slowDisk: f.slow, hungDisk: f.hang, fullDisk: f.fill,
		brokenDisk: f.damage, rottenDisk: f.rot, transfer: f.transfer, storm: f.storm, snapshot: f.save,
		silenceClient: f.silenceClient, lagClient: f.lagClient, freezeClient: f.freezeClient, suspendClient: f.suspendClient,
		wallStep: f.stepWall, strandedLeader: f.strandLeader, lateNode: f.makeLate,
	}
}

// strike breaks something and comes again.
func (f *faults) strike() {
	w := f.w
	if w.calm {
		return
	}
	if len(f.kinds) > 0 {
		if kind := f.kinds[w.rnd.IntN(len(f.kinds))]; f.acts[kind]() {
			w.stats.Faults[kind]++
		}
	}
	w.after(w.upTo(f.pause), f.strike)
}

func (f *faults) node() *node { return f.w.nodes[f.w.rnd.IntN(len(f.w.nodes))] }

// leader prefers a node that leads, because that is where faults hurt. Not always: a follower that
// fails at the wrong moment costs a quorum.
func (f *faults) leader() *node {
	for _, n := range f.w.nodes {
		if n.up() && n.rep.Serving() && !f.w.chance(3) {
			return n
		}
	}
	return f.node()
}

// down ends a node's process, with or without its power, and starts it again later.
func (f *faults) down(n *node, power bool) {
	if !n.up() {
		return
	}
	f.w.stats.Crashes++
	if power {
		n.lose()
	} else {
		n.kill()
	}
	f.w.after(f.w.upTo(1500*millisecond), n.start)
}

func (f *faults) crash() bool {
	n := f.leader()
	happens := n.up()
	f.down(n, f.w.chance(2))
	return happens
}

// tear takes the power away in the middle of one of the next operations of a disk.
func (f *faults) tear() bool {
	n := f.leader()
	if n.up() {
		n.disk.HaltAt(n.disk.Count() + 1 + f.w.upTo(4))
	}
	return n.up()
}

func (f *faults) blackout() bool {
	for _, n := range f.w.nodes {
		f.down(n, true)
	}
	return true
}

func (f *faults) freeze() bool { return f.stop(f.leader(), false, f.w.upTo(1500*millisecond)) }

func (f *faults) suspend() bool { return f.stop(f.leader(), true, f.w.upTo(4*second)) }

// stop lets a node stand still for a while: its process, or with asleep the machine.
func (f *faults) stop(n *node, asleep bool, d uint64) bool {
	if !n.up() || n.frozen {
		return false
	}
	f.w.note("freeze", n.at, d, 0)
	n.frozen = true
	p, from := n.process, n.clock.read(f.w.now)
	f.w.after(d, func() {
		// It has been killed meanwhile, or all faults have ended.
		if n.process != p || !n.frozen {
			return
		}
		if asleep {
			n.slept += n.clock.read(f.w.now) - from
		}
		n.resume()
	})
	return true
}

// resume lets all that came meanwhile happen at once, and in its order: what a stopped process
// finds when it goes on is a full socket.
func (n *node) resume() {
	if !n.frozen {
		return
	}
	n.w.note("resume", n.at, 0, 0)
	n.frozen = false
	late := n.thaw
	n.thaw = nil
	for _, act := range late {
		act()
	}
}

// mend opens all links after a while, whoever has cut them. So cuts
// overlap, and none lasts for ever.
func (f *faults) mend(after uint64) {
	f.w.after(after, func() {
		if !f.w.calm {
			f.w.net.heal(false)
		}
	})
}

func (f *faults) cut() bool {
	n := f.leader()
	f.w.note("cut", n.at, 0, 0)
	f.w.net.isolate(n.at, true)
	f.mend(f.w.upTo(2 * second))
	return true
}

// split puts clients on the sides as well, so that some go on to talk to a leader
// that has lost its majority.
func (f *faults) split() bool {
	side := make([]bool, len(f.w.net.links))
	for i := range side {
		side[i] = f.w.chance(2)
	}
	f.w.note("split", 0, 0, 0)
	f.w.net.split(side)
	f.mend(f.w.upTo(2 * second))
	return true
}

// oneWay makes leaders that are heard and hear nobody. Their heartbeats would keep everybody from
// an election: they must notice by themselves that no answers come (CheckQuorum).
func (f *faults) oneWay() bool {
	from, to := f.leader(), f.node()
	if from == to {
		return false
	}
	f.w.note("one way", from.at, to.id, 0)
	if f.w.chance(2) {
		from, to = to, from
	}
	f.w.net.block(from.at, to.at, true)
	f.mend(f.w.upTo(2 * second))
	return true
}

const usualWrite = 2 * millisecond

// slow is slower than usual, and faster than what the watchdog takes for a disk that hangs:
// leaders keep their office.
func (f *faults) slow() bool {
	n := f.leader()
	n.slow = f.w.between(5*millisecond, 400*millisecond)
	f.later(f.w.upTo(2*second), func() { n.slow = usualWrite })
	return true
}

// later mends something unless all faults have ended meanwhile.
func (f *faults) later(d uint64, mend func()) {
	f.w.after(d, func() {
		if !f.w.calm {
			mend()
		}
	})
}

// hang is often longer than the watchdog waits. Whoever leads must then be replaced,
// although it answers (protocol 8).
func (f *faults) hang() bool {
	n := f.leader()
	f.w.note("hang", n.at, 0, 0)
	n.hung = true
	f.later(f.w.between(100*millisecond, 4*second), n.unhang)
	return true
}

// unhang lets the write go on that hung.
func (n *node) unhang() {
	n.hung = false
	if n.up() && n.held != nil {
		n.later(n.w.upTo(n.slow), n.held)
		n.held = nil
	}
}

// fill leaves a disk as it is, without room for another segment.
func (f *faults) fill() bool {
	n := f.leader()
	f.w.note("fill", n.at, 0, 0)
	n.disk.Room(n.disk.Used())
	f.later(f.w.between(100*millisecond, 4*second), func() { n.disk.Room(math.MaxInt64) })
	return true
}

// damage lets one of the next operations of a disk fail. The log must take no more writes after it,
// although the next operation would succeed: nobody knows what the first one has left.
func (f *faults) damage() bool {
	n := f.leader()
	if !n.up() {
		return false
	}
	left := 1 + f.w.rnd.IntN(6)
	n.disk.Fault(func(op vfs.Op) error {
		if op.Kind <= vfs.OpLook {
			return nil
		}
		if left--; left != 0 {
			return nil
		}
		n.failing = true
		return syscall.EIO
	})
	return true
}

// rot changes a byte on the disk of a node that is down. Its voters can do without
// it: whoever finds damage stays away.
func (f *faults) rot() bool {
	n, lost := f.node(), 1
	for _, o := range f.w.nodes {
		if o.rotten {
			lost++
		}
	}
	if n.rotten || !n.up() || lost*2 >= len(f.w.nodes) || !f.w.chance(4) || !f.w.seats.spares(n) {
		return false
	}
	f.down(n, false)
	f.w.seats.gives(n)
	n.rotten = true
	return f.flip(n.disk)
}

// flip changes one bit of the log's files: there is no smaller damage, and it must be noticed.
func (f *faults) flip(disk *vfs.Mem) bool {
	names, err := disk.List(logDir)
	if err != nil || len(names) == 0 {
		return false
	}
	file, err := disk.Open(filepath.Join(logDir, names[f.w.rnd.IntN(len(names))]))
	if err != nil {
		return false
	}
	defer file.Close()
	size, err := file.Size()
	if err != nil || size == 0 {
		return false
	}
	var b [1]byte
	at := f.w.rnd.Int64N(min(size, 8<<10)) // where there is something
	if _, err := file.ReadAt(b[:], at); err != nil {
		return false
	}
	b[0] ^= 1 << f.w.rnd.IntN(8)
	_, err = file.WriteAt(b[:], at)
	return err == nil && file.Sync() == nil
}

// transfer names anybody, also a node that is down or lacks most of the log: raft
// must give that up by itself.
func (f *faults) transfer() bool {
	n := f.leader()
	if !n.up() || n.frozen {
		return false
	}
	n.rep.Transfer(f.node().id)
	n.wake()
	return true
}

// storm changes the leader in series, faster than its clock is written down.
func (f *faults) storm() bool {
	pause := f.w.between(50*millisecond, 4*second)
	left := 3 + f.w.rnd.IntN(8)
	var next func()
	next = func() {
		if left--; left >= 0 && !f.w.calm {
			f.transfer()
			f.w.after(pause, next)
		}
	}
	next()
	return true
}

func (f *faults) save() bool {
	n := f.node()
	if !n.up() || n.frozen {
		return false
	}
	n.save()
	return true
}
