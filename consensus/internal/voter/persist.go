package voter

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/consensus/internal/core/replica"
	"github.com/clatter-go/clatter/consensus/internal/core/wal"
	"github.com/clatter-go/clatter/internal/lag"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/internal/wait"
)

// persister writes: all appends that queued up while the last fsync ran are one
// write and one fsync, and only then their responses go out, in order.
func (v *Voter) persister(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-v.broken: // by a snapshot, or by the machine
			return
		case <-v.appends.Ready:
		}
		// A sync keeps its processor for as long as it takes, and what the loop has just given to
		// the senders may be queued on that one: the followers would begin to write when the
		// leader has ended, and not beside it (thesis of D. Ongaro, section 10.2.1).
		lag.Yield()
		msgs := v.appends.Take()
		if len(msgs) == 0 {
			continue
		}
		responses, err := v.persist(ctx, msgs)
		// No poison at the end: nothing of this write is acknowledged, whatever became of it.
		if ctx.Err() != nil && err != nil {
			return
		}
		if err != nil {
			v.poison(fmt.Errorf("write the log: %w", err))
			return
		}
		v.stall.end(len(msgs))
		v.noteInstalled(msgs)
		v.deliver(responses)
	}
}

// persist writes once. A shortage is met before anything was written: the write
// waits, and the watchdog meanwhile gives the leadership away.
func (v *Voter) persist(ctx context.Context, msgs []*raftpb.Message) ([]*raftpb.Message, error) {
	for {
		responses, err := replica.Persist(v.log, msgs)
		if _, full := errors.AsType[*wal.FullError](err); !full {
			return responses, err
		}
		v.host.StorageWaits("the log", err)
		if vfs.IsFull(err) {
			if err := v.makeRoom(); err != nil {
				return nil, err
			}
			v.hurry()
		}
		if !wait.Sleep(ctx, time.Second) {
			return nil, ctx.Err()
		}
	}
}

// shortagePause is the time between attempts at a file operation, after one immediate retry. It is
// well below the stall limit, so that a brief shortage costs no election.
const shortagePause = 100 * time.Millisecond

// awaitResources is the wait of the log's file system. To the watchdog it is a disk that hangs. It
// does not wait while the replica is being opened, because that is repeated as a whole.
func (v *Voter) awaitResources(err error, retries int) bool {
	if v.ctx == nil {
		return false
	}
	v.host.StorageWaits("a file operation", err)
	return retries == 0 || wait.Sleep(v.ctx, shortagePause)
}

// deliver brings responses of our own storage to the loop and to peers, and a swap to the applier.
// That is the only way on which an acknowledgement leaves, and it begins behind the sync (P2).
func (v *Voter) deliver(responses []*raftpb.Message) {
	for _, m := range responses {
		switch {
		case replica.Swaps(m):
			v.applies.Put(m)
		case m.GetTo() == v.id:
			v.acks.Put(m)
		default:
			if isAck(m) && !v.hub.watched.Load() {
				m.Context = []byte(unwatched)
			}
			v.send(m)
		}
	}
}

// poison ends the replica: nothing is acknowledged any more. The loop tries to give
// the leadership away and falls silent.
func (v *Voter) poison(err error) {
	v.breaking.Do(func() { close(v.broken) })
	v.bell.Notify()
	v.hub.end()
	if v.ctx.Err() != nil { // Stop has interrupted an operation, and the next start verifies the log
		v.cfg.Logger.Debug("consensus: an operation failed while the replica was stopping", "err", err)
		return
	}
	v.host.Fail(err)
}

// stall tracks how long the disk has owed an answer, and how long its latest syncs took.
type stall struct {
	mu      sync.Mutex // guards what follows
	pending int        // writes that the loop has handed out and the disk has not ended
	// since is when the first of them was handed out, or the last answer if that came
	// later: a queue is no stall.
	since time.Time
	syncs syncTimes
}

func (s *stall) begin(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pending == 0 {
		s.since = time.Now()
	}
	s.pending += n
}

func (s *stall) end(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pending -= n
	s.since = time.Now()
}

// progress notes the end of a sync. A write that begins a new segment has several, and a disk that
// is slow at each of them does not hang.
func (s *stall) progress() {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if s.pending > 0 {
		s.syncs.add(now.Sub(s.since), now)
	}
	s.since = now
}

// typical returns the typical time of a sync.
func (s *stall) typical() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.syncs.typical()
}

func (s *stall) newest() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.syncs.newest()
}

// excuse leaves out a time in which the loop did not run although it was to: the whole process
// stood still, and nobody was there to ask the disk or to hear it.
func (s *stall) excuse(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.since = s.since.Add(min(d, time.Since(s.since)))
}

// waits reports whether a write is under way.
func (s *stall) waits() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pending > 0
}

// age is for how long the disk has answered nothing while a write is under way.
func (s *stall) age() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pending == 0 {
		return 0
	}
	return time.Since(s.since)
}
