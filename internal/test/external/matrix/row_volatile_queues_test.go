package matrix

import (
	"cmp"
	"context"

	"github.com/clatter-go/clatter/workqueue"
)

func init() {
	row(feature{
		name:     "volatile_queues",
		whenFull: goesOn,
		packages: []string{"workqueue"},
		workload: useVolatileQueues,
		promises: promises{
			"not-lost": "A volatile task runs while the node that submitted it lives, with or without a quorum.",
		},
	})
}

func useVolatileQueues(name string) program {
	return func(p *process) (step, error) {
		q, err := workqueue.Open[string](p.Node, name, workqueue.Config{Mode: workqueue.Volatile})
		if err != nil {
			return nil, err
		}
		p.serve(func(ctx context.Context) error {
			return q.Handle(ctx, func(ctx context.Context, t *workqueue.Task[string]) error {
				return cmp.Or(pause(ctx, workTime), t.SetResult(t.Payload))
			}, workqueue.Workers{N: 1})
		})
		return func(ctx context.Context, c *call) error {
			return together(2, func(int) error { // one more than the node has workers, so that it can be stolen
				id, err := q.Submit(ctx, c.id)
				if err != nil {
					return err
				}
				var echo string
				result, err := q.Wait(ctx, id)
				ran := err == nil && result.Into(&echo) == nil && echo == c.id
				c.check("not-lost", ran || p.stopping() || abandoned(ctx), "%+v: %v", result, err)
				return err
			})
		}, nil
	}
}
