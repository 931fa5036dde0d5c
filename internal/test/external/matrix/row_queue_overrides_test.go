package matrix

import (
	"cmp"
	"context"
	"sync/atomic"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

func init() {
	row(feature{
		name:     "queue_overrides",
		packages: []string{"workqueue"},
		workload: useQueueOverrides,
		grants:   []node.Role{{Manage: []string{"app/"}}},
		promises: promises{
			"lasts": "An override takes precedence over the Config of every process until it is reset.",
			"reset": "After ResetOverrides the configured value applies again.",
		},
	})
}

func useQueueOverrides(name string) program {
	var overridden atomic.Bool
	return func(p *process) (step, error) {
		q, err := workqueue.Open[string](p.Node, name, workqueue.Config{Concurrency: 50})
		own, errOwn := workqueue.Open[string](p.Node, name+"/"+p.Name(), workqueue.Config{})
		if err := cmp.Or(err, errOwn); err != nil {
			return nil, err
		}
		p.serve(func(ctx context.Context) error {
			return q.Handle(ctx, func(context.Context, *workqueue.Task[string]) error { return nil }, workqueue.Workers{N: 1})
		})
		return func(ctx context.Context, c *call) error {
			if !overridden.Load() {
				if err := q.Override(ctx, workqueue.Overrides{Concurrency: 2}); err != nil {
					return err
				}
				overridden.Store(true)
			}
			stats, err := q.Stats(ctx)
			c.check("lasts", err != nil || stats.Settings.Concurrency == 2 && stats.Overrides.Concurrency == 2, "%+v", stats.Settings)
			if err := cmp.Or(err, own.Override(ctx, workqueue.Overrides{Concurrency: 1}), own.ResetOverrides(ctx)); err != nil {
				return err
			}
			stats, err = own.Stats(ctx)
			c.check("reset", err != nil || stats.Settings.Concurrency == 0, "%+v", stats.Settings)
			return err
		}, nil
	}
}
