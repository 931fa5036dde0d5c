package matrix

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
)

func init() {
	row(feature{
		name:     "stale_reads",
		whenFull: updates,
		packages: []string{"consensus/kv"},
		workload: useStaleReads,
		detail:   true,
		promises: promises{
			"at-least": "A read with AtLeast includes that revision.",
			"max-age":  "A read with Stale is no older than its age.",
			"view-age": "A view that is not marked as stale has had word from a quorum within 5 s.",
		},
	})
}

func useStaleReads(name string) program {
	var written atomic.Uint64 // a revision of the key
	return func(p *process) (step, error) {
		store := p.KV("")
		view, err := store.View(p.ctx, name)
		if err != nil {
			return nil, err
		}
		p.atExit(view.Close)
		p.loop(func(ctx context.Context) error {
			rev, began := kv.Rev(written.Load()), p.stamp()
			if err := pause(ctx, 6*time.Second); err != nil {
				return err
			}
			s := view.Snapshot()
			p.check("view-age", s.Stale || s.Rev >= rev, "revision %d, and %d is 6 s old", s.Rev, rev)
			e, err := store.Get(ctx, name, kv.Stale(5*time.Second))
			p.check("max-age", err != nil || e.Rev >= rev || p.rolledBack(began, p.stamp()), "revision %d, and %d is 6 s old", e.Rev, rev)
			if p.mayRepeat() {
				err = except(err, consensus.ErrStale)
			}
			return except(err, kv.ErrNotFound)
		})
		return func(ctx context.Context, c *call) error {
			rev, err := store.Put(ctx, name, nil)
			if err != nil {
				return err
			}
			written.Store(uint64(rev))
			<-time.After(workTime)
			e, err := store.Get(ctx, name, kv.AtLeast(rev))
			c.check("at-least", e.Rev >= rev || c.excuses(err), "wrote %d, read %d: %v", rev, e.Rev, err)
			return nil
		}, nil
	}
}
