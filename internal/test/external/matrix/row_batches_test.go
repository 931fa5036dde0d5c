package matrix

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/workqueue"
)

func init() {
	row(feature{
		name:     "batches",
		packages: []string{"workqueue"},
		workload: useBatches,
		drains:   "not-lost",
		promises: promises{
			"size":     "A batch has 1 to Size tasks.",
			"not-lost": "Every task runs, and one that fails is retried.",
			"attempts": "A task pays neither for the failure of another in its batch nor for Leave.",
		},
	})
}

func useBatches(name string) program {
	type item struct {
		ID    string
		Fails int // attempts
	}
	var done tally
	return func(p *process) (step, error) {
		q, err := workqueue.Open[item](p.Node, name, workqueue.Config{Timeout: time.Minute})
		if err != nil {
			return nil, err
		}
		store := func(ctx context.Context, tasks []*workqueue.BatchTask[item]) error {
			p.check("size", len(tasks) >= 1 && len(tasks) <= 4, "%d tasks", len(tasks))
			if err := p.brief(pause(ctx, workTime)); err != nil {
				return err
			}
			for _, t := range tasks {
				p.check("attempts", t.Attempt <= t.Payload.Fails+1 || p.mayRepeat(), "attempt %d of %+v", t.Attempt, t.Payload)
				if t.Attempt <= t.Payload.Fails {
					t.SetOutcome(workqueue.RetryAfter(0, errors.New("row is locked")))
				} else {
					done.add(t.Payload.ID)
				}
			}
			return nil
		}
		p.serve(func(ctx context.Context) error {
			return q.HandleBatch(ctx, store, workqueue.Batch{Size: 4}, workqueue.Workers{N: 2})
		})
		return func(ctx context.Context, c *call) error {
			return together(2, func(i int) error {
				it := item{fmt.Sprint(c.id, "-", i), i}
				id, err := q.Submit(ctx, it)
				if err != nil {
					return err
				}
				c.eventually("not-lost", done.has(it.ID))
				result, err := q.Wait(ctx, id)
				if c.undone() {
					return errNotYet
				}
				return cmp.Or(err, want(result.State == "done", "%+v", result))
			})
		}, nil
	}
}
