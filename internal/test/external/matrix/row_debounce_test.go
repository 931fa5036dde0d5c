package matrix

import (
	"context"
	"time"

	"github.com/clatter-go/clatter/workqueue"
)

func init() {
	row(feature{
		name:     "debounce",
		packages: []string{"workqueue"},
		workload: useDebounce,
		drains:   "last-runs",
		promises: promises{
			"last-runs": "The last payload of a debounced task runs, even if an earlier one had started.",
			"replaced":  "After Replace has returned nil, the old payload does not run.",
		},
	})
}

func useDebounce(name string) program {
	var ran, replaced tally
	return func(p *process) (step, error) {
		q, err := workqueue.Open[string](p.Node, name, workqueue.Config{})
		if err != nil {
			return nil, err
		}
		p.serve(func(ctx context.Context) error {
			return q.Handle(ctx, func(ctx context.Context, t *workqueue.Task[string]) error {
				p.check("replaced", replaced.get(t.Payload) == 0 || p.mayRepeat(), "%s has run", t.Payload)
				ran.add(t.Payload)
				return pause(ctx, workTime)
			}, workqueue.Workers{N: 2})
		})
		burst := func(ctx context.Context, c *call) error {
			id, err := q.Submit(ctx, "first "+c.id, workqueue.Debounce(c.id, time.Hour))
			if err != nil {
				return err
			}
			if err := q.Replace(ctx, id, "next "+c.id); err != nil {
				return err
			}
			replaced.add("first " + c.id)
			if err := q.Reschedule(ctx, id, time.Now()); err != nil {
				return err
			}
			if _, err = q.Submit(ctx, "last "+c.id, workqueue.Debounce(c.id, 0)); err == nil {
				c.eventually("last-runs", ran.has("last "+c.id))
			}
			return err
		}
		return func(ctx context.Context, c *call) error {
			if err := burst(ctx, c); !c.undone() {
				return err
			}
			return errNotYet
		}, nil
	}
}
