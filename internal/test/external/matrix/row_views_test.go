package matrix

import (
	"bytes"
	"cmp"
	"context"
	"maps"

	"github.com/clatter-go/clatter/consensus/kv"
)

func init() {
	row(feature{
		name:     "views",
		packages: []string{"consensus/kv"},
		workload: useViews,
		promises: promises{
			"whole":   "A view shows whole transactions.",
			"forward": "The revision of a view never decreases.",
		},
	})
}

func useViews(name string) program {
	return func(p *process) (step, error) {
		store := p.KV(name + "/")
		view, err := store.View(p.ctx, "")
		if err != nil {
			return nil, err
		}
		p.atExit(view.Close)
		p.serve(func(ctx context.Context) error {
			var last kv.Rev
			for s, err := range view.Updates(ctx) {
				if err != nil {
					return err
				}
				all := maps.Collect(s.All())
				p.check("whole", bytes.Equal(all[p.Name()+"/left"], all[p.Name()+"/right"]), "%q", all)
				p.check("forward", s.Rev >= last, "revision %d follows %d", s.Rev, last)
				last = s.Rev
			}
			return nil
		})
		return func(ctx context.Context, c *call) error {
			if err := cmp.Or(errOf(putPair(ctx, store, p.Name(), c.id)), pause(ctx, workTime)); err != nil {
				return err
			}
			value, _, err := view.Get(p.Name() + "/left")
			return want(string(value) == c.id && !view.Snapshot().Stale, "wrote %s, and the view has %q: %v", c.id, value, err)
		}, nil
	}
}
