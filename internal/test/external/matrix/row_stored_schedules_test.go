package matrix

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/workqueue"
)

func init() {
	row(feature{
		name:     "stored_schedules",
		whenFull: waits,
		packages: []string{"workqueue"},
		workload: useStoredSchedules,
		promises: promises{
			"one-task": "Each tick of a stored schedule becomes one task, whichever node leads.",
			"run-all":  "With RunAll, no tick is skipped.",
			"as-put":   "The task has the stored payload, and its tick as Submitted.",
		},
	})
}

func useStoredSchedules(name string) program {
	const every = 4 * time.Second
	var ticks, tasks tally
	var stored atomic.Bool
	var last atomic.Int64
	return func(p *process) (step, error) {
		q, err := workqueue.Open[string](p.Node, name, workqueue.Config{})
		if err != nil {
			return nil, err
		}
		p.serve(func(ctx context.Context) error {
			return q.Handle(ctx, func(_ context.Context, t *workqueue.Task[string]) error {
				tick := t.Submitted.UnixNano()
				p.check("as-put", t.Payload == name && tick%int64(every) == 0, "%q was submitted at %v", t.Payload, t.Submitted)
				if now := p.stamp(); tasks.add(string(t.ID)) == 1 && !p.rolledBack(now, now) {
					p.check("one-task", ticks.add(fmt.Sprint(tick)) == 1, "tick %v has a second task", t.Submitted)
				}
				previous := last.Swap(tick)
				p.check("run-all", previous == 0 || tick <= previous+int64(every), "tick %d follows %d", tick, previous)
				return nil
			}, workqueue.Workers{N: 1})
		})
		return func(ctx context.Context, _ *call) error {
			if !stored.Load() { // a process that starts later does not store it again
				err := q.PutCron(ctx, "digest", workqueue.Every(every), name, workqueue.RunAll, workqueue.OrderKey("digest"), workqueue.FairKey("a"))
				if err != nil {
					return err
				}
				stored.Store(true)
			}
			age := time.Since(time.Unix(0, last.Load()))
			return want(age.Abs() < time.Second, "the last tick was %v ago", age)
		}, nil
	}
}
