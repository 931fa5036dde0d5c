package matrix

import (
	"cmp"
	"context"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

func init() {
	row(feature{
		name:     "bulk_actions",
		packages: []string{"workqueue"},
		workload: useBulkActions,
		grants:   []node.Role{{Manage: []string{"app/"}}},
		promises: promises{
			"newest":   "With Newest, List begins with the last task that was submitted.",
			"selected": "RunAllNow and CancelAll change the tasks that their filter selects.",
			"orphan":   "Redrive does not run a task whose predecessor was cancelled.",
		},
	})
}

func useBulkActions(name string) program {
	return func(p *process) (step, error) {
		q, err := workqueue.Open[string](p.Node, name, workqueue.Config{})
		if err != nil {
			return nil, err
		}
		return func(ctx context.Context, c *call) error {
			first, err := q.Submit(ctx, c.id, workqueue.OrderKey(c.id), workqueue.Delay(time.Hour))
			if err != nil {
				return err
			}
			second, err := q.Submit(ctx, c.id, workqueue.OrderKey(c.id), workqueue.After(first))
			if c.undone() {
				return errNotYet
			}
			if err != nil {
				return err
			}
			for task, err := range q.List(ctx, workqueue.Filter{Key: c.id, Newest: true, Limit: 1}) {
				if err != nil {
					return err
				}
				c.check("newest", task.ID == second || c.undone(), "%s is listed before %s", task.ID, second)
			}
			due, errRun := q.RunAllNow(ctx, workqueue.Filter{Key: c.id})
			cancelled, err := q.CancelAll(ctx, workqueue.Filter{Key: c.id, Limit: 1}, "not needed")
			if err := cmp.Or(errRun, p.frees(err)); err != nil {
				return err
			}
			c.check("selected", due == 1 && cancelled == 1 || c.undone(), "%d tasks were made due and %d cancelled", due, cancelled)
			redriven, err := q.Redrive(ctx, workqueue.Filter{Key: c.id})
			c.check("orphan", redriven == 0, "%d tasks were redriven", redriven)
			return err
		}, nil
	}
}
