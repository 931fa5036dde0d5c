package voter

import (
	"errors"
	"io"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/core/wal"
)

// A replica without a data directory never restarts from its snapshot, whose body would only be a second
// copy of the state in memory. For a large state it therefore saves snapshots without a body, which still
// let the log be compacted. It encodes the body when a peer needs one, and drops it after the transfer.

// errNoBody means that a snapshot without a body was to be restored.
var errNoBody = errors.New("the snapshot has no state, because this replica has no data directory")

// omitsBody reports whether the body of a snapshot of that size is kept only while a peer needs it.
func (v *Voter) omitsBody(size int64) bool {
	return v.cfg.Dir == "" && size >= config.RetentionOf(v.cfg).Snapshot
}

// lacksBody reports whether a snapshot has been saved without its state.
func lacksBody(meta *raftpb.SnapshotMetadata, body *wal.SnapshotReader) bool {
	size, err := body.Bytes()
	return err == nil && size == 0 && !wal.IsFirst(meta)
}

// saveBody saves the snapshot of index, or replaces its body if it is the newest one already.
func (v *Voter) saveBody(index uint64, conf *raftpb.ConfState, write func(io.Writer) error) error {
	err := v.log.SaveSnapshot(index, conf, write)
	if errors.Is(err, raft.ErrSnapOutOfDate) && v.cfg.Dir == "" && v.snap.awaited.Load() > 0 {
		return v.log.ReplaceSnapshot(index, write)
	}
	return err
}

// dropBody frees the body of the newest snapshot, unless the state machine or a peer still needs it.
func (v *Voter) dropBody() {
	s := &v.snap
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.spare == 0 || s.running || len(v.carrying) > 0 || !v.omitsBody(s.size) {
		return
	}
	// It fails only if a newer snapshot has been installed, or the log is closed.
	_ = v.log.ReplaceSnapshot(s.spare, func(io.Writer) error { return nil })
	s.spare = 0
}

// bodyUsed notes that the state machine has no further use for the snapshot of index.
func (s *snapshotter) bodyUsed(index uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.spare = index
}

// askUnlessRunning asks for a snapshot. One that is being made may do, and a second would take its memory again.
func (s *snapshotter) askUnlessRunning(v *Voter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.running || v.cfg.Dir != "" {
		s.asked.Store(true)
		v.applies.Ready.Notify()
	}
}
