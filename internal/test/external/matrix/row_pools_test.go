package matrix

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/workqueue"
)

func init() {
	f := feature{
		name:     "pools",
		packages: []string{"workqueue"},
		detail:   true,
		workload: func(name string) program { return usePools(name, false) },
		drains:   "not-lost",
		promises: promises{
			"size":     "No more handlers work at once than the pool has workers.",
			"not-lost": "Every task runs, even if its handler waits for a task of another queue in the pool.",
		},
	}
	row(f)

	f.name = "strict_pools"
	f.workload = func(name string) program { return usePools(name, true) }
	row(f)
}

func usePools(name string, strict bool) program {
	type item struct {
		ID    string
		Child workqueue.TaskID
	}
	var done tally
	return func(p *process) (step, error) {
		parents, err := workqueue.Open[item](p.Node, name, workqueue.Config{Timeout: time.Minute})
		if err != nil {
			return nil, err
		}
		children, err := workqueue.Open[item](p.Node, name+"-children", workqueue.Config{Timeout: time.Minute})
		if err != nil {
			return nil, err
		}
		var working atomic.Int32
		handle := func(ctx context.Context, t *workqueue.Task[item]) error {
			if t.Payload.Child != "" {
				_, _ = children.Wait(ctx, t.Payload.Child) // a restore may have undone the child
			}
			if ctx.Err() != nil && !strict { // then the handler may be beyond the limit
				return context.Cause(ctx)
			}
			n := working.Add(1)
			defer working.Add(-1)
			p.check("size", n == 1, "%d handlers", n)
			if err := p.brief(pause(ctx, workTime)); err != nil {
				return err
			}
			done.add(t.Payload.ID)
			return nil
		}
		pool := workqueue.NewPool(1)
		if strict {
			pool = workqueue.NewStrictPool(1)
		}
		p.serve(func(ctx context.Context) error {
			return parents.Handle(ctx, handle, workqueue.Workers{Pool: pool, N: 4, Priority: 1})
		})
		p.serve(func(ctx context.Context) error { return children.Handle(ctx, handle, workqueue.Workers{Pool: pool}) })
		return func(ctx context.Context, c *call) error {
			child, err := children.Submit(ctx, item{ID: c.id + "-child"}, workqueue.Delay(workTime))
			if err != nil {
				return err
			}
			id, err := parents.Submit(ctx, item{ID: c.id, Child: child})
			if err != nil {
				return err
			}
			c.eventually("not-lost", done.has(c.id))
			result, err := parents.Wait(ctx, id)
			if c.undone() {
				return errNotYet
			}
			return cmp.Or(err, want(result.State == "done", "%+v", result))
		}, nil
	}
}
