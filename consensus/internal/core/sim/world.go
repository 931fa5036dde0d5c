package sim

import (
	"fmt"
	"io"
	"math/rand/v2"

	"go.etcd.io/raft/v3"
)

const (
	microsecond = 1_000
	millisecond = 1_000_000
	second      = 1_000_000_000
)

// Config is one run.
type Config struct {
	Seed   uint64
	Steps  int         // events until the faults end
	Trace  io.Writer   // one line for each event; nil writes none
	Logger raft.Logger // of all replicas: its Panic must not return

	Alive bool // afterwards most nodes and some clients must suffice: see live.go
	Seats bool // there are more nodes than voters, and votes change hands: see seats.go

	// Contested runs have little but elections, and faults that strike when one is won: see contest.go.
	Contested bool

	mutant mutant
	// narrow has only what brings holders in trouble: clients without connection, clocks at their
	// limits, loops that stall.
	narrow    bool
	mixed     bool    // clients are busy with what kinds.go has
	retaining bool    // clients retain locks and do not await releases: see retain.go
	kinds     []fault // only these kinds of faults, and often
	quiet     bool    // a network without losses and no faults: for scripts, which make their own
	nodes     int     // of a script; 0 is at random
	people    int     // clients of a script, which do nothing by themselves
}

// Report is what a run came to.
type Report struct {
	Seed  uint64
	Hash  uint64 // over every event: equal seeds, equal hashes
	Err   error  // the broken invariant, or nil
	Stats Stats
}

// Stats counts what happened, so that a test can tell a run from an idle one.
type Stats struct {
	Steps, Nodes, Entries, Terms              int
	Faults                                    [allFaults]int // that were carried out, by kind
	Traffic                                   [classes]traffic
	Crashes, PowerLosses, Snapshots           int
	Full, Hung, Poisoned, Silences, HandOvers int // what disks did to nodes
	Installed, Overtook, Resumed, Unwanted    int // snapshots of others: Overtook what was queued to be applied, Unwanted when they were there
	Doomed                                    int // nodes that stayed in trouble for ever
	Reported                                  int // damage that a log noticed
	Answers, Retries, Unknown                 int
	Grants, Waits, Cancels, Recalled, Elected int // Recalled: the notice of the grant was lost
	Losses, Expired, Reads, Watched           int
	Submitted, Finished, Refused, Swaps       int
	Taken, Suspended, Marked                  int // sessions: by their next process, by their last, by an operator
	Kinds                                     kindStats
	Retention                                 retainStats
	Seats                                     seatStats
	Contest                                   contestStats
	Versions                                  versionStats
}

// world is a run under way.
type world struct {
	cfg    Config
	rnd    *rand.Rand
	now    uint64 // ns since the beginning
	events schedule
	hash   uint64
	stats  Stats
	err    error

	nodes   []*node
	clients []*client
	net     network
	check   *checker
	faults  faults
	tick    uint64 // of all replicas, ns
	pace    uint64 // between two pieces of a client's work, up to
	calm    bool   // the faults have ended
	short   bool   // logs are short: see catchup.go
	// force lets holds be taken away: only fences protect then, and no belief in a lock is judged.
	force   bool
	carried uint64   // transfers of snapshots that began
	seats   *seating // nil where the voters never change
	contest *contest // nil unless Config.Contested

	versions versionPlan
}

// Run runs a seed to its end, or until an invariant is broken.
func Run(cfg Config) Report {
	w := newWorld(cfg)
	// Trouble first; then one of two ends, as the package comment says.
	for w.err == nil && w.stats.Steps < cfg.Steps && w.step() {
	}
	switch {
	case w.err != nil:
	case cfg.Alive:
		w.live()
	default:
		w.recover()
	}
	w.stats.Entries, w.stats.Terms = int(w.check.applied), int(w.check.term)
	if w.err != nil {
		w.err = fmt.Errorf("seed %d, step %d, %d.%03d s: %w", cfg.Seed, w.stats.Steps, w.now/second, w.now%second/millisecond, w.err)
	}
	return Report{Seed: cfg.Seed, Hash: w.hash, Err: w.err, Stats: w.stats}
}

// newWorld draws the kind of run from the seed, in a fixed order. Adding a draw changes the
// schedule of every seed.
func newWorld(cfg Config) *world {
	w := &world{cfg: cfg, rnd: rand.New(rand.NewPCG(cfg.Seed, 0x636c6174746572))}
	n, people := []int{1, 3, 3, 3, 5}[w.rnd.IntN(5)], 3+w.rnd.IntN(3)
	if cfg.nodes > 0 {
		n, people = cfg.nodes, cfg.people
	}
	w.stats.Nodes = n
	w.tick = []uint64{20 * millisecond, 50 * millisecond}[w.rnd.IntN(2)]
	w.pace = []uint64{30 * millisecond, 100 * millisecond, 400 * millisecond}[w.rnd.IntN(3)]
	w.short = w.chance(2) && !cfg.quiet
	w.force = !cfg.quiet && !cfg.narrow && w.chance(8)
	if cfg.Seats {
		n, people = w.crowd()
		w.stats.Nodes = n
	}
	if cfg.Contested {
		w.contest = newContest(w)
		n, people = w.contest.voters, w.contest.clients
		w.stats.Nodes = n
	}
	w.versions = drawVersions(&cfg)
	w.check = newChecker(w)
	for i := range n {
		w.nodes = append(w.nodes, newNode(w, i))
	}
	for i := range people {
		w.clients = append(w.clients, newClient(w, n+i))
	}
	w.net = newNetwork(w, n+len(w.clients))
	w.faults = newFaults(w)
	w.faults.wire()
	for _, n := range w.nodes {
		w.after(w.upTo(50*millisecond), n.found)
	}
	for _, c := range w.clients {
		w.after(w.upTo(200*millisecond), c.begin)
	}
	w.after(w.between(300*millisecond, second), w.faults.strike)
	return w
}

// step handles the next event.
func (w *world) step() bool {
	e, ok := w.events.pop()
	if !ok {
		return false
	}
	w.stats.Steps++
	w.now = e.at
	e.act()
	return w.err == nil
}

// fail notes the first broken invariant.
func (w *world) fail(format string, args ...any) {
	if w.err == nil {
		w.err = fmt.Errorf(format, args...)
	}
}

// note adds an event to the trace, and to the hash by which two runs of one seed are compared:
// whatever may differ between them has to be noted somewhere.
func (w *world) note(what string, who int, a, b uint64) {
	h := w.hash
	for i := range len(what) {
		h = (h ^ uint64(what[i])) * 0x100000001b3
	}
	for _, v := range [...]uint64{w.now, uint64(who), a, b} {
		h = (h ^ v) * 0x9e3779b97f4a7c15
		h ^= h >> 32
	}
	w.hash = h
	if w.cfg.Trace != nil {
		fmt.Fprintf(w.cfg.Trace, "%6d %4d.%06d %2d %s %x %x\n", w.stats.Steps, w.now/second, w.now%second/microsecond, who, what, a, b)
	}
}

// after is the only way in which anything happens later. Events run one at a time and to their end,
// so that there is no other order than that of the schedule.
func (w *world) after(delay uint64, act func()) { w.events.push(w.now+delay, act) }

func (w *world) upTo(ns uint64) uint64 { return w.rnd.Uint64N(ns + 1) }

func (w *world) between(from, to uint64) uint64 { return from + w.rnd.Uint64N(to-from+1) }

// chance is true once in n times.
func (w *world) chance(n int) bool { return w.rnd.IntN(n) == 0 }
