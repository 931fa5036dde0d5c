package node

import (
	"context"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/version"
	"github.com/clatter-go/clatter/node/internal/memwatch"
	"github.com/clatter-go/clatter/node/internal/sizing"
)

// applyMemoryBytes starts to apply Config.MemoryBytes, if this node can become a voter.
func (n *Node) applyMemoryBytes(cfg *Config) {
	if cfg.MemoryBytes == 0 || cfg.NonVoter {
		return
	}
	setter := &memwatch.Setter{
		Want: cfg.MemoryBytes, Log: cfg.Logger.With("node", n.name),
		Position: n.engine.LocalState().Position, SetIfUnset: n.setMemoryIfUnset,
	}
	n.sessions.Go(setter.Run)
}

// setMemoryIfUnset returns the cluster's memory_bytes, or sets it and returns 0.
func (n *Node) setMemoryIfUnset(ctx context.Context, limit int64) (had int64, err error) {
	if n.departure.begun.Load() {
		return 0, consensus.ErrClosed
	}
	// The write is unconditional. If it were resent throughout a partition, it could replace a
	// value that an operator has set meanwhile.
	ctx, cancel := context.WithTimeout(ctx, n.stretch(n.departure.election))
	defer cancel()
	if err := n.engine.Client().RequireVersion(ctx, version.Second); err != nil {
		return 0, err
	}
	if had, err = n.memoryLimit(ctx); had != 0 || err != nil {
		return had, err
	}
	// For the same reason, no commit comes between the last read and the write.
	if _, err := n.sessions.Default(ctx); err != nil {
		return 0, err
	}
	if had, err = n.memoryLimit(ctx); had != 0 || err != nil {
		return had, err
	}
	if err := n.Admin().SetLimit(ctx, LimitMemoryBytes, limit); err != nil {
		return 0, err
	}
	_, err = n.memoryLimit(ctx) // waits for this replica to apply it
	return 0, err
}

// memoryLimit returns memory_bytes by a linearizable read, or 0 if it is unset.
func (n *Node) memoryLimit(ctx context.Context) (int64, error) {
	limits, err := n.Admin().Limits(ctx)
	for _, l := range limits {
		if l.Name == LimitMemoryBytes && l.Max != sizing.Unset {
			return l.Max, nil
		}
	}
	return 0, err
}
