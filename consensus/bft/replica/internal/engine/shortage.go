package engine

import (
	"context"
	"log/slog"
	"time"

	"github.com/clatter-go/clatter/consensus/bft/replica/internal/datadir"
	"github.com/clatter-go/clatter/internal/vfs"
)

// saveCheckpoint stores a checkpoint. Each attempt writes the whole file again, so it can be repeated.
func (e *Engine) saveCheckpoint(cp datadir.Checkpoint, state []byte) error {
	return outlast(e.ctx, e.log, func() error { return e.dir.SaveCheckpoint(cp, state) })
}

// outlast repeats save every second while it fails for lack of space, descriptors or memory.
func outlast(ctx context.Context, log *slog.Logger, save func() error) error {
	for attempt := 0; ; attempt++ {
		err := save()
		if !vfs.IsShortage(err) {
			return err
		}
		if attempt%60 == 0 {
			log.Warn("cannot store a checkpoint; the replica waits until the cause is gone", "err", err)
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(time.Second):
		}
	}
}
