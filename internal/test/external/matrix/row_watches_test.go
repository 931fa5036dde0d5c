package matrix

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"

	"github.com/clatter-go/clatter/consensus/kv"
)

func init() {
	row(feature{
		name:     "watches",
		whenFull: updates,
		packages: []string{"consensus/kv"},
		workload: useWatches,
		promises: promises{
			"no-gaps": "A watch delivers each change once and in order, or ends with an error.",
		},
	})
}

func useWatches(name string) program {
	return func(p *process) (step, error) {
		numbers := kv.MapOf[int](p.KV(name + "/"))
		follow := func(ctx context.Context, seen *atomic.Uint64, opts ...kv.ReadOption) error {
			last := map[string]int{}
			for change, err := range p.KV(name+"/").Watch(ctx, "", opts...) {
				if err != nil {
					return err
				}
				switch key := change.Entry.Key; change.Kind {
				case kv.Init, kv.Put:
					v, err := numbers.Decode(change.Entry)
					p.check("no-gaps", err == nil && (v == last[key]+1 || change.Kind == kv.Init || change.Resynced), "%d follows %d: %v", v, last[key], err)
					last[key] = v
					seen.Store(max(seen.Load(), uint64(change.Entry.Rev)))
				case kv.Delete:
					delete(last, key)
				}
			}
			return errors.New("the watch ended without an error")
		}
		var plain, resynced atomic.Uint64
		p.loop(func(ctx context.Context) error { return follow(ctx, &plain) })
		p.serve(func(ctx context.Context) error { return follow(ctx, &resynced, kv.Resync()) })
		return func(ctx context.Context, c *call) error {
			rev, err := numbers.Update(ctx, p.Name(), func(v *int) error { *v++; return nil })
			return cmp.Or(err, pause(ctx, workTime), want(min(plain.Load(), resynced.Load()) >= uint64(rev), "revision %d was not delivered", rev))
		}, nil
	}
}
