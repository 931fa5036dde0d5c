package matrix

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func init() {
	row(feature{
		name:        "long_work",
		packages:    []string{"workqueue", "workqueue/saga"},
		workload:    useLongWork,
		interrupted: true,
		promises: promises{
			"deadline":          "A task that has started in time does not expire because it is interrupted.",
			"task-pays-nothing": "A task that is interrupted keeps its attempts and its checkpoint.",
			"saga-pays-nothing": "A saga step that is interrupted is repeated, and has not failed.",
		},
	})
}

func useLongWork(name string) program {
	const parts = 11 // together longer than Leave waits
	var done tally
	var begun atomic.Bool
	return func(p *process) (step, error) {
		q, err := workqueue.Open[string](p.Node, name, workqueue.Config{MaxAttempts: 1, Concurrency: 1})
		if err != nil {
			return nil, err
		}
		export := func(ctx context.Context, _ saga.Call, _ *string) error { return pause(ctx, parts*time.Second) }
		exports, err := saga.Open(p.Node, name, saga.Config{}, saga.Step[string]{Name: "export", Do: export, Attempts: 1})
		if err != nil {
			return nil, err
		}
		urgent, err := workqueue.Open[string](p.Node, name+"/urgent", workqueue.Config{})
		if err != nil {
			return nil, err
		}
		p.serve(func(ctx context.Context) error {
			return urgent.Handle(ctx, func(ctx context.Context, t *workqueue.Task[string]) error {
				err := pause(ctx, parts*time.Second)
				if err == nil {
					done.add(string(t.ID))
				} else if errors.Is(err, workqueue.ErrDraining) {
					p.expect(expectation{promise: "deadline", test: done.has(string(t.ID))})
				}
				return err
			}, workqueue.Workers{N: 1})
		})
		p.serve(func(ctx context.Context) error { return exports.Handle(ctx, workqueue.Workers{N: 1}) })
		p.serve(func(ctx context.Context) error {
			return q.Handle(ctx, func(ctx context.Context, t *workqueue.Task[string]) error {
				var part int
				_, err := t.Resume(&part)
				for ; part < parts && err == nil; part++ {
					p.check("task-pays-nothing", done.get(fmt.Sprint(part)) == 0 || p.mayRepeat(), "part %d runs again", part)
					if err = pause(ctx, time.Second); err == nil && t.Checkpoint(part+1) == nil && !p.allows(consensus.ErrOverloaded) {
						done.add(fmt.Sprint(part))
					}
				}
				if errors.Is(err, workqueue.ErrDraining) {
					err = errors.Join(err, p.underLease(errOf(p.KV(name).Put(context.WithoutCancel(ctx), "/interrupted", nil))))
				}
				return err
			}, workqueue.Workers{N: 1})
		})
		return func(ctx context.Context, c *call) error {
			if begun.Load() {
				return nil
			}
			id, err := q.Submit(ctx, "report", workqueue.OnceKey(name))
			if err := cmp.Or(err, exports.Start(ctx, "report", "")); err != nil {
				return err
			}
			if _, err := urgent.Submit(ctx, "code", workqueue.ExpireAfter(time.Second)); err != nil {
				return err
			}
			begun.Store(true)
			c.eventually("task-pays-nothing", func(ctx context.Context, n *node.Node) error {
				q, err := workqueue.Open[string](n, name, workqueue.Config{})
				if err != nil {
					return err
				}
				info, err := q.Info(ctx, id)
				return cmp.Or(err, want(info.State == "done", "the task is %s: %s", info.State, info.Err))
			})
			c.eventually("saga-pays-nothing", func(ctx context.Context, n *node.Node) error {
				run, err := saga.Inspect(n).Run(ctx, name, "report")
				return cmp.Or(err, want(run.Status == saga.Done, "the run is %v: %s", run.Status, run.Err))
			})
			return nil
		}, nil
	}
}
