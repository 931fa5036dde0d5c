package matrix

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/cron"
)

func init() {
	row(feature{
		name:     "schedules",
		whenFull: waits,
		packages: []string{"workqueue", "workqueue/cron"},
		workload: useSchedules,
		promises: promises{
			"one-task": "Each tick becomes one task, however many nodes run the schedule.",
			"run-all":  "With RunAll, no tick is skipped.",
		},
	})
}

func useSchedules(name string) program {
	const every = 4 // seconds
	var ticks, tasks tally
	var last atomic.Int64
	return func(p *process) (step, error) {
		q, err := workqueue.Open[int64](p.Node, name, workqueue.Config{})
		if err != nil {
			return nil, err
		}
		schedule, err := cron.Parse(fmt.Sprintf("@every %ds", every), nil)
		if err != nil {
			return nil, err
		}
		if err := q.Cron(p.ctx, "digest", schedule, time.Time.Unix, workqueue.RunAll, workqueue.OrderKey("digest")); err != nil {
			return nil, err
		}
		p.serve(func(ctx context.Context) error {
			return q.Handle(ctx, func(_ context.Context, t *workqueue.Task[int64]) error {
				if now := p.stamp(); tasks.add(string(t.ID)) == 1 && !p.rolledBack(now, now) {
					p.check("one-task", ticks.add(fmt.Sprint(t.Payload)) == 1, "tick %d has a second task", t.Payload)
				}
				previous := last.Swap(t.Payload)
				p.check("run-all", previous == 0 || t.Payload <= previous+every, "tick %d follows %d", t.Payload, previous)
				return nil
			}, workqueue.Workers{N: 1})
		})
		return func(context.Context, *call) error {
			age := time.Since(time.Unix(last.Load(), 0))
			return want(age.Abs() < time.Second, "the last tick was %v ago", age)
		}, nil
	}
}
