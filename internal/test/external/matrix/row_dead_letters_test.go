package matrix

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

func init() {
	row(feature{
		name:     "dead_letters",
		packages: []string{"workqueue"},
		workload: useDeadLetters,
		grants:   []node.Role{{Manage: []string{"app/"}}},
		promises: promises{
			"dead":      "A task that ends with Dead is kept until it is redriven.",
			"cancelled": "Cancel ends a task.",
		},
	})
}

func useDeadLetters(name string) program {
	return func(p *process) (step, error) {
		q, err := workqueue.Open[string](p.Node, name+"/"+p.Name(), workqueue.Config{})
		if err != nil {
			return nil, err
		}
		return func(ctx context.Context, c *call) error {
			if _, err := q.Submit(ctx, c.id); err != nil {
				return err
			}
			r, err := q.Reserve(ctx, time.Minute)
			if err != nil {
				return err
			}
			if err := cmp.Or(pause(r.Context(), workTime), p.frees(r.Nack(ctx, workqueue.Dead(errors.New("bad address"))))); err != nil {
				return err
			}
			count, err := q.Redrive(ctx, workqueue.Filter{IDs: []workqueue.TaskID{r.ID}})
			if err != nil {
				return err
			}
			c.check("dead", count == 1 || c.undone(), "%d tasks were redriven", count)
			if err := p.frees(q.Cancel(ctx, r.ID, "not needed")); err != nil {
				return err
			}
			result, err := q.Wait(ctx, r.ID)
			c.check("cancelled", err != nil || result.State == "cancelled" || c.undone(), "%+v", result)
			return err
		}, nil
	}
}
