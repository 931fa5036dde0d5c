package matrix

import (
	"context"
	"errors"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

func init() {
	row(feature{
		name:     "ordered_redrives",
		packages: []string{"workqueue"},
		workload: useOrderedRedrives,
		grants:   []node.Role{{Manage: []string{"app/"}}},
		promises: promises{
			"in-order": "A redriven task goes before a later task of its order key that no worker has.",
		},
	})
}

func useOrderedRedrives(name string) program {
	return func(p *process) (step, error) {
		q, err := workqueue.Open[string](p.Node, name+"/"+p.Name(), workqueue.Config{})
		if err != nil {
			return nil, err
		}
		work(p, q, 1, func(context.Context, *workqueue.Task[string]) error { return workqueue.Dead(errors.New("bad address")) })

		return func(ctx context.Context, c *call) error { return redriveBeforeLaterTask(ctx, c, q) }, nil
	}
}

func redriveBeforeLaterTask(ctx context.Context, c *call, q *workqueue.Queue[string]) error {
	first, err := q.Submit(ctx, "first", workqueue.OrderKey(c.id))
	if err != nil {
		return err
	}
	second, err := q.Submit(ctx, "second", workqueue.OrderKey(c.id), workqueue.Delay(24*time.Hour))
	if err != nil {
		return err
	}
	if _, err := waitFor(ctx, c, q, first); err != nil {
		return err
	}

	if _, err := q.Redrive(ctx, workqueue.Filter{IDs: []workqueue.TaskID{first}}); err != nil {
		return err
	}
	info, err := q.Info(ctx, first)
	if c.undone() {
		return errNotYet
	}
	if err != nil {
		return err
	}
	c.check("in-order", info.Waiting.Reason != workqueue.WaitOrderKey, "%s waits behind %s", first, second)

	return c.frees(q.Cancel(ctx, second, "not needed"))
}
