package matrix

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"

	"github.com/clatter-go/clatter/workqueue"
)

func init() {
	row(feature{
		name:     "api_task_rules",
		packages: []string{"node/api"},
		workload: useAPITaskRules,
		detail:   true,
		promises: promises{
			"exclusive": "A cancelled task keeps its order key while its worker may rely on it.",
			"throws":    "A task that makes its worker throw uses up its attempts.",
			"limits":    "A queue keeps its limits when the Go program that has set them stops.",
		},
	})
}

func useAPITaskRules(name string) program {
	const concurrency = 3
	var ordered resource
	var started, configured atomic.Bool
	return func(p *process) (step, error) {
		var cfg workqueue.Config
		if !started.Swap(true) { // only the first process sets the limit, and not after its restart
			cfg.Concurrency = concurrency
		}
		q, err := workqueue.Open[string](p.Node, name, cfg)
		a, apiErr := newAPICaller(p)
		if err = cmp.Or(err, apiErr); err != nil {
			return nil, err
		}
		handle := func(valid context.Context, t *workqueue.Task[string]) error {
			switch t.Payload {
			case "throw":
				return errThrown
			case "cancel":
				_ = q.Cancel(valid, t.ID, "") // after a failure the task is an ordinary one
				return ordered.use(valid, p, 0, workTime)
			}
			return ordered.use(valid, p, 0, workTime/10)
		}
		a.work(name, handle)
		a.work(name, handle)
		return func(ctx context.Context, c *call) error {
			if _, err := q.Submit(ctx, "cancel", workqueue.OrderKey("account")); err != nil {
				return err
			}
			if cfg.Concurrency != 0 {
				configured.Store(true)
			}
			limited := configured.Load()
			stats, err := q.Stats(ctx)
			c.check("limits", err != nil || !limited || stats.Settings.Concurrency == concurrency || c.mayRepeat(), "%+v", stats.Settings)
			_, nextErr := runThroughAPI(ctx, a, c, name, `"payload":"next","orderKey":"account"`)
			state, thrownErr := runThroughAPI(ctx, a, c, name, `"payload":"throw","maxAttempts":1`)
			c.check("throws", thrownErr != nil || state == "dead", "the task is %s", state)
			return cmp.Or(err, nextErr, thrownErr)
		}, nil
	}
}

// runThroughAPI submits a task, and returns the state in which it ends.
func runThroughAPI(ctx context.Context, a apiCaller, c *call, queue, fields string) (string, error) {
	task, err := a.post(ctx, "SubmitTask", `{"queue":%q,%s}`, queue, fields)
	if err != nil {
		return "", err
	}
	result, err := a.post(ctx, "WaitTask", `{"queue":%q,"id":%q}`, queue, task.ID)
	if c.undone() && (err == nil || errors.Is(err, workqueue.ErrNotFound)) {
		return "", errNotYet
	}
	return result.State, err
}
