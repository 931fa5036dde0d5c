package matrix

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

func init() {
	row(feature{
		name:        "api_long_work",
		packages:    []string{"node/api"},
		workload:    useAPILongWork,
		interrupted: true,
		detail:      true,
		promises: promises{
			"exclusive":         "An interrupted task starts again only when its first worker's validForMs has passed.",
			"task-pays-nothing": "A task that is interrupted keeps its attempts.",
		},
	})
}

func useAPILongWork(name string) program {
	var report resource
	var begun atomic.Bool
	return func(p *process) (step, error) {
		a, err := newAPICaller(p)
		if err != nil {
			return nil, err
		}
		a.work(name, func(valid context.Context, t *workqueue.Task[string]) error {
			p.check("task-pays-nothing", t.Attempt == 1 || p.mayRepeat(), "attempt %d", t.Attempt)
			return report.use(valid, p, 0, leaveTimeout+3*time.Second)
		})
		return func(ctx context.Context, c *call) error {
			if begun.Load() {
				return nil
			}
			task, err := a.post(ctx, "SubmitTask", `{"queue":%q,"payload":"report","maxAttempts":1,"requestId":"report"}`, name)
			if err != nil {
				return err
			}
			begun.Store(true)
			c.eventually("task-pays-nothing", func(ctx context.Context, n *node.Node) error {
				q, err := workqueue.Open[string](n, name, workqueue.Config{})
				if err != nil {
					return err
				}
				info, err := q.Info(ctx, workqueue.TaskID(task.ID))
				return cmp.Or(err, want(info.State == "done", "the task is %s: %s", info.State, info.Err))
			})
			return nil
		}, nil
	}
}
