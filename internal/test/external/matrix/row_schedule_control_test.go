package matrix

import (
	"context"
	"errors"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/workqueue"
)

func init() {
	row(feature{
		name:     "schedule_control",
		packages: []string{"workqueue"},
		workload: useScheduleControl,
		promises: promises{
			"stays-paused": "A pause outlasts restarts, registrations and restores.",
			"manual-run":   "The task that RunCron returns runs, even if the schedule is paused.",
			"has-runner":   "RunCron finds a node that runs the schedule, unless that is cut off.",
		},
	})
}

func useScheduleControl(name string) program {
	var ran, pauses tally
	return func(p *process) (step, error) {
		q, err := workqueue.Open[int64](p.Node, name, workqueue.Config{})
		if err != nil {
			return nil, err
		}
		if err := q.Cron(p.ctx, "digest", workqueue.Every(time.Minute), time.Time.Unix, workqueue.RunOnce); err != nil {
			return nil, err
		}
		p.serve(func(ctx context.Context) error {
			return q.Handle(ctx, func(_ context.Context, t *workqueue.Task[int64]) error {
				ran.add(string(t.ID))
				return nil
			}, workqueue.Workers{N: 1})
		})
		return func(ctx context.Context, c *call) error {
			if pauses.get(name) == 0 {
				if err := q.PauseCron(ctx, "digest"); err != nil {
					return err
				}
				pauses.add(name)
			}
			all, err := q.Crons(ctx)
			if err != nil {
				return err
			}
			p.check("stays-paused", len(all) == 1 && all[0].Paused, "%+v", all)
			id, err := q.RunCron(ctx, "digest")
			if errors.Is(err, workqueue.ErrNoRunner) {
				p.check("has-runner", p.allows(consensus.ErrNoQuorum) || p.allows(workqueue.ErrFull), "%v", err)
				return errNotYet
			}
			if err == nil {
				c.eventually("manual-run", ran.has(string(id)))
			}
			return err
		}, nil
	}
}
