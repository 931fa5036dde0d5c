package matrix

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/clatter-go/clatter/consensus/twophase"
)

// A database is an in-memory participant of two-phase commits.
type database struct {
	committed tally

	mu       sync.Mutex
	prepared map[twophase.ID]string // the row that each branch inserts
}

func (d *database) prepare(key string) func(context.Context, twophase.ID) error {
	return func(_ context.Context, id twophase.ID) error {
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.prepared == nil {
			d.prepared = map[twophase.ID]string{}
		}
		d.prepared[id] = key
		return nil
	}
}

func (d *database) inDoubt(key string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Contains(slices.Collect(maps.Values(d.prepared)), key)
}

func (d *database) Commit(ctx context.Context, id twophase.ID) error { return d.finish(ctx, id, true) }

func (d *database) Rollback(ctx context.Context, id twophase.ID) error {
	return d.finish(ctx, id, false)
}

func (d *database) finish(ctx context.Context, id twophase.ID, commit bool) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if key, ok := d.prepared[id]; ok && commit {
		d.committed.add(key)
	}
	delete(d.prepared, id)
	return nil
}

func (d *database) Prepared(context.Context) ([]twophase.ID, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Collect(maps.Keys(d.prepared)), nil
}
