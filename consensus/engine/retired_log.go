package engine

import (
	"errors"

	"github.com/clatter-go/clatter/consensus/internal/bootstrap"
	"github.com/clatter-go/clatter/consensus/internal/core/wal"
	"github.com/clatter-go/clatter/internal/vfs"
)

// retiredLog remembers whether the directory holds the log of an earlier Raft ID.
type retiredLog struct {
	checked bootstrap.Identity // for which the directory was read
	exists  bool
}

// dropRetiredLog deletes the log of an earlier Raft ID once it has been replaced: this node has caught
// up under its new ID, or the cluster can lose a voter. A disk without space for both logs would keep
// the node from ever catching up, so the old one is then deleted early, with a warning.
func (e *Engine) dropRetiredLog(r *retiredLog) {
	id := e.founder.Identity()
	g := id.State.Decided
	if e.cfg.Dir == "" || g == nil || g.Has(id.RaftID) || e.Err() != nil || (r.checked == id && !r.exists) {
		return
	}

	opts := wal.Options{FS: e.store.FS, Dir: e.store.LogDir(), Cluster: g.Hash(), RaftID: id.RaftID}
	if r.checked != id {
		exists, err := wal.HasRetired(opts)
		if err != nil && !errors.Is(err, wal.ErrForeign) {
			return // the next call tries again
		}
		r.checked, r.exists = id, exists && err == nil
		if !r.exists {
			return
		}
	}

	s := e.quorumStatus()
	replaced := e.member() != nil || s.Tolerates > 0
	// Without a leader the old log may be the only copy of some writes, so not even a full disk justifies deleting it.
	if _, full := e.blocked.state(); !replaced && (!full || s.Leader == "") {
		return
	}

	e.entry <- struct{}{}
	defer func() { <-e.entry }()
	err := wal.DropRetired(opts, e.founder.Identity().Started)
	r.exists = vfs.IsShortage(err)

	switch {
	case r.exists:
		e.storageWaits("the removal of the old log", err)
	case err != nil:
		e.cfg.Logger.Warn("consensus: the log of this node's earlier Raft ID could not be deleted; the next start tries again", "err", err)
	case replaced:
		e.cfg.Logger.Info("consensus: the log of this node's earlier Raft ID was deleted, because newer copies exist")
	default:
		e.cfg.Logger.Warn("consensus: the log of this node's earlier Raft ID was deleted before the new copy was complete, because the disk is full")
	}
}
