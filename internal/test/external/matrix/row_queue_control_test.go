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
		name:     "pauses",
		packages: []string{"workqueue"},
		workload: usePause,
		detail:   true,
		grants:   []node.Role{{Manage: []string{"app/"}}},
		promises: promises{
			"resumed": "A queue stays as Pause or Resume has left it, also over a restore.",
		},
	})
	row(feature{
		name:     "queue_progress",
		packages: []string{"workqueue"},
		workload: useProgress,
		detail:   true,
		promises: promises{
			"counts": "Progress counts the tasks since its call, so no count is negative.",
		},
	})
	row(feature{
		name:     "queue_rates",
		packages: []string{"workqueue"},
		workload: useRate,
		detail:   true,
		promises: promises{
			"rate":      "In any time t, at most Burst + Starts*t/Per tasks start.",
			"exclusive": "With a Concurrency of 1, one task runs at a time.",
		},
	})
	row(feature{
		name:     "tenants",
		packages: []string{"workqueue"},
		workload: useTenants,
		detail:   true,
		promises: promises{
			"exclusive":    "With a ConcurrencyPerKey of 1, one task of a FairKey runs at a time.",
			"set-progress": "Info shows what SetProgress has set.",
		},
	})
}

// work runs a handler for as long as the node lives.
func work[T any](p *process, q *workqueue.Queue[T], n int, h workqueue.Handler[T]) {
	p.serve(func(ctx context.Context) error { return q.Handle(ctx, h, workqueue.Workers{N: n}) })
}

// waitFor is Wait for a task that a restore may have removed.
func waitFor[T any](ctx context.Context, c *call, q *workqueue.Queue[T], id workqueue.TaskID) (workqueue.Result, error) {
	result, err := q.Wait(ctx, id)
	if c.undone() {
		return result, errNotYet
	}
	return result, err
}

// usePause pauses a queue at the start, and resumes it three seconds later.
func usePause(name string) program {
	return func(p *process) (step, error) {
		q, err := workqueue.Open[string](p.Node, name+"/"+p.Name(), workqueue.Config{})
		if err != nil {
			return nil, err
		}
		if err := cmp.Or(errOf(q.Submit(p.ctx, "task")), q.Pause(p.ctx)); err != nil {
			return nil, err
		}
		paused, since := true, time.Now()
		return func(ctx context.Context, c *call) error {
			if paused && time.Since(since) > 3*time.Second {
				if err := q.Resume(ctx); err != nil {
					return err
				}
				paused = false
			}
			stats, err := q.Stats(ctx)
			c.check("resumed", err != nil || stats.Paused == paused, "Paused is %v", stats.Paused)
			return err
		}, nil
	}
}

func useProgress(name string) program {
	return func(p *process) (step, error) {
		q, err := workqueue.Open[string](p.Node, name, workqueue.Config{})
		if err != nil {
			return nil, err
		}
		work(p, q, 1, func(context.Context, *workqueue.Task[string]) error { return nil })
		return func(ctx context.Context, c *call) error {
			if _, err := q.Submit(ctx, c.id, workqueue.Delay(workTime)); err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(ctx, period-workTime)
			defer cancel()
			for now := range q.Progress(ctx) {
				c.check("counts", min(now.Total, now.Done, now.Failed) >= 0 && now.Rate >= 0, "%#v", now)
			}
			return nil
		}, nil
	}
}

func useRate(name string) program {
	const per = 10 * time.Second
	var last, shortfall atomic.Int64
	var printer resource
	return func(p *process) (step, error) {
		q, err := workqueue.Open[string](p.Node, name, workqueue.Config{Concurrency: 1, Rate: workqueue.Rate{Starts: 1, Per: per, Burst: 1}})
		if err != nil {
			return nil, err
		}
		work(p, q, 2, func(ctx context.Context, t *workqueue.Task[string]) error {
			now := time.Now().UnixNano()
			gap := time.Duration(now - last.Swap(now)).Abs()
			// Rate spaces claims, so a late start is closer to the next one: see queuetype.Rate. With a
			// Concurrency of 1, a series of starts can gain at most one period that way.
			gained := max(0, time.Duration(shortfall.Load())+per-gap)
			shortfall.Store(int64(gained))
			p.check("rate", gap > per*2/3 || p.disturbed.Load() && gained <= per, "task %s starts %v after the last", t.ID, gap) // a slow link delays a start
			return printer.use(ctx, p, 0, workTime)
		})
		return func(ctx context.Context, c *call) error {
			return errOf(q.Submit(ctx, c.id))
		}, nil
	}
}

func useTenants(name string) program {
	var tenant resource
	return func(p *process) (step, error) {
		q, err := workqueue.Open[string](p.Node, name, workqueue.Config{ConcurrencyPerKey: 1})
		if err != nil {
			return nil, err
		}
		work(p, q, 2, func(ctx context.Context, t *workqueue.Task[string]) error {
			t.SetProgress(workqueue.TaskProgress{Done: 1, Total: 1})
			return tenant.use(ctx, p, 0, workTime)
		})
		return func(ctx context.Context, c *call) error {
			id, err := q.Submit(ctx, c.id, workqueue.FairKey("tenant"))
			if err != nil {
				return err
			}
			if _, err := waitFor(ctx, c, q, id); err != nil {
				return err
			}
			info, err := q.Info(ctx, id)
			c.check("set-progress", err != nil || info.Progress.Done == 1, "%+v", info.Progress)
			return err
		}, nil
	}
}
