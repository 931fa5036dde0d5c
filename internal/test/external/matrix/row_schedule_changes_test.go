package matrix

import (
	"context"
	"strings"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

func init() {
	row(feature{
		name:     "schedule_changes",
		packages: []string{"workqueue"},
		workload: changeSchedule,
		detail:   true,
		promises: promises{
			"one-in-force": "Nodes with other arguments than the latest stand by.",
		},
	})
}

// changeSchedule runs two versions of one schedule, as in the middle of a deploy.
func changeSchedule(name string) program {
	var ticks tally
	return func(p *process) (step, error) {
		q, err := workqueue.Open[string](p.Node, name, workqueue.Config{})
		if err != nil {
			return nil, err
		}
		every := 1100 * time.Millisecond
		if p.Name() == "app-a" {
			every = 1300 * time.Millisecond
		}
		if err := q.Cron(p.ctx, "digest", workqueue.Every(every), func(time.Time) string { return p.Name() }, workqueue.SkipMissed); err != nil {
			return nil, err
		}
		work(p, q, 1, func(_ context.Context, t *workqueue.Task[string]) error {
			ticks.add(t.Payload)
			return nil
		})
		expected := !strings.HasSuffix(name, "/000") // the test takes time, so one name stands for all
		return func(ctx context.Context, c *call) error {
			if expected {
				return nil
			}
			expected = true
			c.eventually("one-in-force", func(ctx context.Context, _ *node.Node) error {
				a, b := ticks.get("app-a"), ticks.get("app-b")
				if err := pause(ctx, period); err != nil {
					return err
				}
				a, b = ticks.get("app-a")-a, ticks.get("app-b")-b
				return want(a+b > 0 && min(a, b) == 0, "the two versions made %d and %d tasks", a, b)
			})
			return nil
		}, nil
	}
}
