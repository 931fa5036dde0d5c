package matrix

import (
	"cmp"
	"context"
	"time"

	"github.com/clatter-go/clatter/workqueue"
)

func init() {
	row(feature{
		name:     "task_reservations",
		packages: []string{"workqueue"},
		workload: reserveTasks,
		detail:   true,
		promises: promises{
			"names-limit": "At a hard limit, Reserve fails with an error that names the limit.",
			"acked":       "A task does not run again after Ack has returned nil.",
		},
	})
}

func reserveTasks(name string) program {
	var acked tally
	return func(p *process) (step, error) {
		q, err := workqueue.Open[string](p.Node, name+"/"+p.Name(), workqueue.Config{})
		if err != nil {
			return nil, err
		}
		return func(ctx context.Context, c *call) error {
			if _, err := q.Submit(ctx, c.id); err != nil {
				return err
			}
			brief, cancel := context.WithTimeout(ctx, 5*time.Second)
			defer cancel()
			r, err := q.Reserve(brief, time.Second)
			c.check("names-limit", brief.Err() == nil || !c.allows(workqueue.ErrFull) || isAny(err, refusals), "%v", err)
			if err != nil {
				return err
			}
			c.check("acked", acked.get(r.Payload) == 0, "%s runs again", r.ID)
			err = cmp.Or(pause(r.Context(), workTime), r.Extend(time.Minute), pause(r.Context(), workTime), r.SetResult(c.id), p.frees(r.Ack(ctx)))
			if err == nil && !c.undone() {
				acked.add(r.Payload)
			}
			return p.underLease(err)
		}, nil
	}
}
