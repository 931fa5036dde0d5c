package sim

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/consensus/internal/core/replica"
	"github.com/clatter-go/clatter/consensus/internal/core/wal"
	"github.com/clatter-go/clatter/internal/vfs"
)

// kept is what a log has acknowledged: after every start it must be there (W1).
type kept struct {
	term, vote     uint64
	last, lastTerm uint64 // the last entry
	commit         uint64 // below it nothing is forgotten of who votes
	loose          bool   // a write failed in the middle: it may have replaced the last entries
}

// start opens the log and begins to run. The log is held against all that it has acknowledged (W1).
// Only one whose files were changed may refuse to open, and then its node is gone.
func (n *node) start() {
	if n.up() || n.lost || n.blank {
		return
	}
	n.boot++
	n.w.note("start", n.at, n.boot, 0)
	err := n.open()
	switch {
	case errors.Is(err, vfs.ErrPowerLost):
		n.lose()
		n.w.after(n.w.upTo(second), n.start)
		return
	case err != nil && n.rotten:
		n.w.note("damaged", n.at, 0, 0)
		n.w.stats.Reported++
		n.lost = true // voters with damage are replaced, never repaired from their own files
		return
	case err != nil:
		n.w.fail("W1: node %d cannot open what it had acknowledged: %w", n.id, err)
		return
	}
	if err := n.kept.check(n.log); err != nil {
		n.w.fail("W1: node %d: %w", n.id, err)
	}
	n.later(n.w.upTo(n.w.tick), n.beat)
	n.takeSeat()
	n.wake()
}

// open is the start of a process: it knows nothing but what is in its files. Its boot is in the
// mark of its entries, so that an answer to the process before finds nobody here.
func (n *node) open() error {
	log, err := wal.Open(n.options())
	if err != nil {
		return err
	}
	meta, m, err := n.restored(log)
	if err != nil {
		return err
	}
	if n.w.cfg.mutant.is(forgetSnapshot) {
		m = n.w.founded()
	}
	rep, err := replica.New(replica.Config{
		ID: n.id, Proposer: n.id<<32 | n.boot, Storage: log, Machine: m, Applied: meta.GetIndex(),
		ElectionTicks: electionTicks, HeartbeatTicks: 2, Tick: n.w.tick, Depth: 2, Logger: n.w.cfg.Logger,
	})
	if err != nil {
		return err
	}
	n.process = &process{
		log: log, machine: m, rep: rep, snapshot: meta.GetIndex(),
		waiting: map[uint64][]request{}, routes: map[*client]bool{}, carries: map[uint64]*carry{},
	}
	return nil
}

// check compares a log that was just opened with what it had acknowledged.
func (k *kept) check(log *wal.Log) error {
	hard, _, err := log.InitialState()
	if err != nil {
		return err
	}
	term, vote := hard.GetTerm(), hard.GetVote()
	if term < k.term || term == k.term && k.vote != 0 && vote != k.vote {
		return fmt.Errorf("the log has term %d and a vote for %d, after term %d and %d were durable", term, vote, k.term, k.vote)
	}
	last, err := log.LastIndex()
	if err != nil || k.loose {
		return err
	}
	if last < k.last {
		return fmt.Errorf("the log ends at %d, after %d was durable", last, k.last)
	}
	if t, err := log.Term(k.last); !errors.Is(err, raft.ErrCompacted) && (err != nil || t != k.lastTerm) {
		return fmt.Errorf("entry %d has term %d, after %d was durable: %w", k.last, t, k.lastTerm, err)
	}
	return nil
}

// keep notes what is durable after a write. The next start is held to it, and to no more: what was
// written and not acknowledged may be there or not.
func (n *node) keep(msgs []*raftpb.Message) {
	hard, _, err := n.log.InitialState()
	last, lastErr := n.log.LastIndex()
	if err != nil || lastErr != nil {
		return // closed: the log has said so to whoever wrote
	}
	t, _ := n.log.Term(last)
	commit := n.kept.commit
	if slices.ContainsFunc(msgs, func(m *raftpb.Message) bool { return len(m.GetEntries()) > 0 }) {
		commit = hard.GetCommit() // synced, as a mere commit index is not
	}
	n.kept = kept{term: hard.GetTerm(), vote: hard.GetVote(), last: last, lastTerm: t, commit: commit}
}

// lose ends the process and takes the power: what was not synced is gone, or torn. Both are tried,
// because a log that copes with a clean loss may still take half a frame for damage.
func (n *node) lose() {
	n.kill()
	n.w.note("power", n.at, 0, 0)
	n.w.stats.PowerLosses++
	if n.w.chance(2) {
		n.disk.Crash()
	} else {
		n.disk.Tear(n.w.rnd)
	}
}

// write persists all that is queued, once the last write is done.
func (n *node) write() {
	if n.writing || n.poisoned || len(n.appends) == 0 {
		return
	}
	n.writing = true
	msgs := n.appends
	n.appends = nil
	n.w.cfg.mutant.hasty(n, msgs, ackBeforeSync)
	n.later(20*microsecond+n.host.delay+n.w.upTo(n.slow)+n.w.contest.hiccup(), func() { n.persist(msgs) })
}

// persist writes once. A full disk is met before anything was written: the write
// waits for room, and the watchdog meanwhile gives the leadership away.
func (n *node) persist(msgs []*raftpb.Message) {
	if n.hung {
		n.w.note("hangs", n.at, 0, 0)
		n.w.stats.Hung++
		n.held = func() { n.persist(msgs) }
		return
	}
	resp, err := replica.Persist(n.log, msgs)
	var full *wal.FullError
	if errors.As(err, &full) {
		n.w.note("full", n.at, 0, 0)
		n.w.stats.Full++
		n.w.cfg.mutant.hasty(n, msgs, fullAcks)
		n.later(second, func() { n.persist(msgs) })
		return
	}
	if err != nil {
		if n.failing {
			n.w.cfg.mutant.hasty(n, msgs, brokenAcks)
		}
		n.broke(err)
		return
	}
	n.w.note("wrote", n.at, uint64(len(msgs)), uint64(len(resp)))
	n.keep(msgs)
	n.writing = false
	n.stall.end(n.w.now, len(msgs))
	n.installed(msgs)
	n.deliver(resp)
	n.write()
}

// broke is the end of a process whose disk lost power under it. After any other
// error its log is poisoned: it falls silent, until somebody starts it again.
func (n *node) broke(err error) {
	switch {
	case errors.Is(err, vfs.ErrPowerLost):
		n.kept.loose = true
		n.w.faults.down(n, true)
	case !n.failing && !errors.Is(err, wal.ErrPoisoned):
		n.w.fail("node %d writes its log: %w", n.id, err)
	case !n.poisoned:
		n.w.note("poisoned", n.at, 0, 0)
		n.w.stats.Poisoned++
		n.poisoned, n.kept.loose = true, true
		n.later(n.w.between(200*millisecond, 3*second), func() { n.w.faults.down(n, false) })
	}
}

// stall knows since when the disk owes an answer.
type stall struct {
	pending int
	since   uint64
}

func (s *stall) begin(now uint64, writes int) {
	if s.pending == 0 {
		s.since = now
	}
	s.pending += writes
}

func (s *stall) end(now uint64, writes int) {
	s.pending -= writes
	s.since = now
}

func (s *stall) age(now uint64) uint64 {
	if s.pending == 0 {
		return 0
	}
	return now - s.since
}

// tick gives the replica one tick of time and watches the disk, as package consensus
// does (protocol 8): a write that takes too long first costs a leader its office,
// and if nobody takes that within an election timeout, the replica falls silent.
func (n *node) tick() {
	stuck := n.rep.WatchDisk(n.stall.age(n.w.now), n.w.stalled()+diskWaits*min(n.host.measured, replica.MaxDelay)) || n.poisoned
	if n.w.cfg.mutant.is(noWatchdog) {
		stuck = false
	}
	switch {
	case !stuck:
		n.handover, n.quiet = 0, false
	case n.handover == 0 && n.role == raft.StateLeader:
		n.handOver()
		n.handover = 1
	case n.handover < electionTicks && n.role == raft.StateLeader:
		n.handover++
	case n.w.cfg.mutant.is(quietTicksOnly):
		return // no tick, and all the rest goes on
	case !n.quiet:
		n.w.note("silent", n.at, 0, 0)
		n.w.stats.Silences++
		n.quiet = true
		// Or an entry would hold commands whose callers were told that it does not.
		n.rep.DropQueued()
		n.abandon()
	}
	if !n.quiet {
		n.rep.Late(n.host.measured, 0)
		n.rep.Tick()
		n.w.cfg.mutant.commitHint(n)
	}
	n.survey()
}

// stalled is the stall limit: see [replica.Replica.WatchDisk].
func (w *world) stalled() uint64 { return 25 * w.tick }

// handOver gives the leadership to the follower that lacks least.
func (n *node) handOver() {
	best, match := uint64(0), uint64(0)
	for id, p := range n.rep.Status().Progress {
		if id != n.id && p.RecentActive && !p.IsLearner && (best == 0 || p.Match > match || p.Match == match && id < best) {
			best, match = id, p.Match
		}
	}
	if best != 0 {
		n.w.stats.HandOvers++
		n.rep.Transfer(best)
	}
}

// save writes a snapshot, and the leader lets go of what nobody lacks.
func (n *node) save() {
	index := n.machine.Applied()
	if index <= n.snapshot || n.poisoned {
		return
	}
	n.w.note("snapshot", n.at, index, 0)
	if err := n.lastView.verify(); err != nil {
		n.w.fail("R1: node %d: %v", n.id, err)
	}
	state := n.machine.Encode()
	n.lastView = &openView{n.machine.Freeze(), index, state}
	err := n.log.SaveSnapshot(index, n.rep.Configuration(), func(out io.Writer) error {
		_, err := out.Write(state)
		return err
	})
	var full *wal.FullError
	if errors.As(err, &full) {
		n.w.stats.Full++
		return // there will be another one
	}
	if err == nil {
		n.w.stats.Snapshots++
		n.snapshot = index
		if to := n.needless(); to > 1 {
			err = n.log.Compact(to)
		}
	}
	if err != nil {
		n.broke(fmt.Errorf("snapshot at %d: %w", index, err))
	}
}

// needless returns the index up to which no voter needs the log.
func (n *node) needless() uint64 {
	s := n.rep.Status()
	least := min(n.snapshot, s.Applied) // raft still looks at what it does not know to be applied
	if n.w.short {
		return least
	}
	if s.RaftState != raft.StateLeader {
		return 0
	}
	for _, p := range s.Progress {
		least = min(least, p.Match)
	}
	return least
}
