package voter

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/consensus/internal/bootstrap"
	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/core/founding"
	"github.com/clatter-go/clatter/consensus/internal/core/wal"
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/internal/wait"
)

// snapshotter writes the machine to disk now and then, so that a restart replays
// little, and lets the log go that no voter needs.
type snapshotter struct {
	// Since the last one; the applier's.
	since  int           // entries applied
	replay time.Duration // spent on them, which a restart would spend again
	shrink shrinkage

	asked atomic.Bool // one is due now: the last has failed, or lacks a newcomer or its body

	awaited atomic.Int32 // carriers that wait for one with a body

	mu      sync.Mutex    // guards what follows
	took    time.Duration // to encode the last one
	at      time.Time     // of the last one
	written int64         // bytes of the log at the last one
	size    int64         // of the last one, whoever made it, in bytes
	running bool
	spare   uint64 // the index of one whose body only peers can need; see dropBody
}

const (
	// A snapshot that is due by entries or bytes waits until the last one has taken at most one part in
	// snapshotShare of the time since. On a full disk or after a failure it is hurriedShare.
	snapshotShare = 100
	hurriedShare  = 10

	// maxReplay is the work of the applier after which a snapshot is made regardless, unless that would
	// take longer.
	maxReplay = time.Second
)

// consider starts a snapshot if it is time. The applier calls it, and only freezes the machine: a
// goroutine of its own encodes and writes the view.
func (s *snapshotter) consider(v *Voter, entries int) {
	s.since += entries
	size := v.stateSize()
	shrunk := s.shrink.observe(config.RetentionOf(v.cfg), size, entries)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running || v.poisoned() || !shrunk && !s.due(v) && !s.asked.Load() {
		return
	}
	s.asked.Store(false)
	s.shrink = shrinkage{saved: size}
	s.since, s.replay, s.running, s.at, s.written = 0, 0, true, time.Now(), v.log.Written()
	var view *codec.View
	index := v.machine.Applied()
	if v.omitsBody(size) && s.awaited.Load() == 0 {
		s.took, s.size = 0, size
	} else {
		var err error
		if view, _, err = v.freeze((*machine.Machine).Freeze); err != nil {
			v.poison(err)
			return
		}
	}
	conf, still := v.loop.rep.Configuration(), time.Since(s.at) // the applier alone changes it
	v.spawn(func(ctx context.Context) {
		err := v.saveSnapshot(ctx, index, conf, view, still)
		s.mu.Lock()
		s.running = false
		s.mu.Unlock()
		if err != nil { // at once: an idle voter would not hear of it otherwise
			v.poison(err)
		}
		if s.asked.Load() {
			v.applies.Ready.Notify()
		}
	})
}

// stateSize returns the size of the machine. Even the applier needs the lock for that, because a
// backup sets the history aside while it freezes the machine.
func (v *Voter) stateSize() int64 {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.machine.Size()
}

// due reports whether enough has happened since the last snapshot. s.mu is held.
func (s *snapshotter) due(v *Voter) bool {
	return s.replaysLong() ||
		config.SnapshotDue(config.RetentionOf(v.cfg), s.since, v.log.Written()-s.written, s.size, s.rested(snapshotShare))
}

func (s *snapshotter) replaysLong() bool { return s.replay >= max(maxReplay, s.took) }

// rested reports whether the last snapshot has taken at most one part in share of the time since it
// began. s.mu is held.
func (s *snapshotter) rested(share time.Duration) bool { return time.Since(s.at)/share >= s.took }

// hurry asks for a snapshot out of turn, on a full disk: more of the log can go then than the last
// one covers.
func (v *Voter) hurry() {
	v.snap.mu.Lock()
	rested := v.snap.rested(hurriedShare)
	v.snap.mu.Unlock()
	last, err := v.log.Snapshot()
	if rested && err == nil && last.GetMetadata().GetIndex() < v.applied.Load() {
		v.snap.asked.Store(true)
		v.applies.Ready.Notify()
	}
}

// jumped begins to count anew: the snapshot that was installed is as good as one made here.
func (s *snapshotter) jumped(v *Voter) {
	s.since, s.replay, s.shrink = 0, 0, shrinkage{saved: v.stateSize()}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.written = v.log.Written()
}

// saveSnapshot writes a snapshot, and only then lets the log before it go: until it is durable the
// log is the only way to this state. A snapshot that fails is retried, unless it has poisoned the
// log. On a full disk the log is first shortened by what the last snapshot covers. Without a view, the
// snapshot has no body.
func (v *Voter) saveSnapshot(ctx context.Context, index uint64, conf *raftpb.ConfState, view *codec.View, still time.Duration) error {
	var size int64
	began := time.Now()
	err := v.saveBody(index, conf, func(w io.Writer) error {
		if view == nil {
			return nil
		}
		from := time.Now()
		err := v.encode(ctx, view, func(n int64) (io.Writer, error) { size = n; return w, nil })
		v.snap.mu.Lock()
		defer v.snap.mu.Unlock()
		v.snap.took, v.snap.size, v.snap.spare = time.Since(from), size, index
		return err
	})
	if view != nil {
		view.Release(v.mu.RLocker()) // the log may have refused before it was encoded
	}
	switch bug, panicked := errors.AsType[*machine.PanicError](err); {
	case panicked: // the log still has everything
		if v.machineErr() == nil { // otherwise the applier reports the cause
			logPanic(v.cfg.Logger, "consensus: a bug in clatter prevents a snapshot, so the log keeps growing; please report it", bug)
		}
		return nil
	case errors.Is(err, wal.ErrPoisoned), errors.Is(err, raft.ErrUnavailable):
		return fmt.Errorf("save the snapshot at %d: %w", index, err)
	case errors.Is(err, raft.ErrSnapOutOfDate):
		return nil // a newer one was installed meanwhile
	case errors.Is(err, context.Canceled):
		return nil // the voter is stopping
	case errors.Is(err, codec.ErrViewChanged): // the log still has everything
		v.cfg.Logger.Error("consensus: a snapshot was discarded; please report this bug", "index", index, "err", err)
		return nil
	case err != nil:
		v.spawn(func(ctx context.Context) { v.retrySnapshot(ctx, began, err) })
		if vfs.IsFull(err) {
			return v.makeRoom()
		}
		return nil
	}
	v.cfg.Logger.Debug("consensus: a snapshot is on disk", "index", index, "bytes", size, "still", still, "after", time.Since(began))
	if !v.heeds(index) {
		return nil
	}
	if to := v.compactable(index); to > 0 {
		if err := v.log.Compact(to); err != nil {
			return fmt.Errorf("compact the log to %d: %w", to, err)
		}
	}
	return nil
}

// retrySnapshot reports why the snapshot that began at the given time has failed, and asks for
// another one after a pause, unless one has begun meanwhile.
func (v *Voter) retrySnapshot(ctx context.Context, began time.Time, cause error) {
	s := &v.snap
	for {
		v.host.StorageWaits("a snapshot", cause)
		if !wait.Sleep(ctx, time.Second) {
			return
		}
		s.mu.Lock()
		overtaken, rested := s.at.After(began), s.rested(hurriedShare)
		s.mu.Unlock()
		if overtaken {
			return
		}
		if rested {
			s.asked.Store(true)
			v.applies.Ready.Notify()
			return
		}
	}
}

// openLog opens the log and restores the machine from the newest snapshot. Only a Raft ID that has never
// sent a message may get a new log (protocol 14).
func (v *Voter) openLog(s *bootstrap.Store, id bootstrap.Identity, first *raftpb.ConfState) error {
	opts := wal.Options{
		FS: vfs.Retrying(s.FS, v.awaitResources), Dir: s.LogDir(), Cluster: v.hash, RaftID: v.id,
		Progress: v.stall.progress, Logger: v.cfg.Logger,
	}
	// The log is let go by whole segments, so they are small beside what is to be kept.
	opts.SegmentBytes = min(8<<20, max(64<<10, config.RetentionOf(v.cfg).Keep/16))
	open := wal.Open
	if !id.Started {
		open = wal.OpenUnused
	}
	log, err := open(opts)
	if errors.Is(err, wal.ErrNotFound) && !id.Started {
		log, err = wal.Create(opts, first)
	}
	if err != nil {
		return err
	}
	v.log = log
	if err := v.restore(); err != nil {
		_ = log.Close()
		return err
	}
	return nil
}

// restore begins with the newest snapshot. What follows it in the log is applied when raft hands it
// out again: whether it was committed, the log alone does not say.
func (v *Voter) restore() error {
	from, err := v.restored()
	if err != nil {
		return err
	}
	v.machine = from.machine
	v.snap.shrink.saved = v.machine.Size()
	v.publishState()
	v.applied.Store(from.meta.GetIndex())
	v.snap.bodyUsed(from.meta.GetIndex())
	v.dropBody()
	return nil
}

// restored reads the log's newest snapshot.
func (v *Voter) restored() (*restored, error) {
	from, err := readSnapshot(v.log, v.genesis)
	if err != nil {
		return nil, err
	}
	v.snap.mu.Lock()
	defer v.snap.mu.Unlock()
	v.snap.size = from.size
	return from, nil
}

// restored is a machine in the state of a snapshot.
type restored struct {
	meta    *raftpb.SnapshotMetadata
	machine *machine.Machine
	size    int64 // of the state, in bytes
}

// readSnapshot reads the newest one of a log, in pieces. The one that every log begins with is empty.
func readSnapshot(log *wal.Log, g *founding.Genesis) (*restored, error) {
	meta, r, err := log.OpenSnapshot()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	size, err := r.Bytes()
	if err != nil {
		return nil, err
	}
	if lacksBody(meta, r) {
		return nil, fmt.Errorf("restore the snapshot at %d: %w", meta.GetIndex(), errNoBody)
	}
	m := machine.New()
	m.Found(InitialMembers(g))
	if size > 0 {
		m, err = machine.Load(r, size)
	}
	// Only the end of the file proves it whole, and damage explains any other error.
	if _, err := io.Copy(io.Discard, r); err != nil {
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("restore the snapshot at %d: %w", meta.GetIndex(), err)
	}
	return &restored{meta, m, size}, nil
}
