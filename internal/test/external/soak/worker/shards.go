//go:build linux

package main

import (
	"context"
	"time"

	"github.com/clatter-go/clatter/internal/test/external/soak/event"
	"github.com/clatter-go/clatter/workqueue/shard"
)

func startShards(ctx context.Context, w *worker) error {
	g, err := shard.Open(w.node, "shards", shard.Config{Count: event.Shards})
	if err != nil {
		return err
	}
	w.serve(ctx, "the shard group", func() error { return g.Run(ctx, w.ownShard) })
	return nil
}

// ownShard reads the last checkpoint, and then stores its own token as the checkpoint once a second.
// The writes ignore ctx, so that only the fence stops a former owner.
func (w *worker) ownShard(ctx context.Context, s *shard.Shard) error {
	read := event.Event{Kind: event.Resume, Start: now(), Key: s.Name()}
	last, err := s.LastCheckpoint(ctx)
	read.Token = uint64(number(last))
	finish(read, err)
	for ctx.Err() == nil && !w.quiet.Load() {
		sleep(ctx, time.Second)
		ctx, cancel := extend(ctx)
		write := event.Event{Kind: event.Checkpoint, Start: now(), Key: s.Name(), Token: uint64(s.Token())}
		finish(write, s.Checkpoint(ctx, encode(int64(write.Token))))
		cancel()
	}
	<-ctx.Done()
	return nil
}
