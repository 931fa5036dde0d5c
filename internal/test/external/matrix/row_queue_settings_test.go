package matrix

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

func init() {
	row(feature{
		name:     "queue_settings",
		packages: []string{"workqueue"},
		workload: useQueueSettings,
		grants:   []node.Role{{Manage: []string{"app/"}}},
		promises: promises{
			"last-wins": "If running processes disagree on a setting, the last one to begin wins.",
			"paused":    "Only Pause and Resume change whether a queue is paused.",
		},
	})
}

func useQueueSettings(name string) program {
	var versions atomic.Int64
	return func(p *process) (step, error) {
		own := versions.Add(1)
		q, err := workqueue.Open[string](p.Node, name, workqueue.Config{Concurrency: int(own)})
		if err != nil {
			return nil, err
		}
		private, err := workqueue.Open[string](p.Node, fmt.Sprint(name, "/", own), workqueue.Config{})
		if err != nil {
			return nil, err
		}
		p.serve(func(ctx context.Context) error {
			return q.Handle(ctx, func(context.Context, *workqueue.Task[string]) error { return nil }, workqueue.Workers{N: 1})
		})
		steps := 0
		return func(ctx context.Context, c *call) error {
			c.eventually("last-wins", func(ctx context.Context, _ *node.Node) error {
				if p.stopping() || p.allows(consensus.ErrOverloaded) { // workers that were refused begin in any order
					return nil
				}
				stats, err := q.Stats(ctx)
				return cmp.Or(err, want(int64(stats.Settings.Concurrency) == versions.Load(), "version %d of %d is in force", stats.Settings.Concurrency, versions.Load()))
			})
			var err error
			switch steps { // maintenance, which lasts for three steps
			case 0:
				err = cmp.Or(errOf(private.Submit(ctx, c.id)), private.Pause(ctx))
			case 3:
				err = private.Resume(ctx)
			}
			if err != nil {
				return err
			}
			steps++
			stats, err := private.Stats(ctx)
			c.check("paused", err != nil || stats.Ready == 0 || stats.Paused == (steps <= 3), "Paused is %v in step %d", stats.Paused, steps)
			return err
		}, nil
	}
}
