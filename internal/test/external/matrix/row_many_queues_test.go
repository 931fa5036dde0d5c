package matrix

import (
	"cmp"
	"context"
	"fmt"
	"sync"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

func init() {
	row(feature{
		name:     "many_queues",
		packages: []string{"workqueue"},
		workload: useManyQueues,
		drains:   "not-lost",
		promises: promises{
			"not-lost":  "A durable task runs after Submit has returned nil, also if other queues shared its command.",
			"no-effect": "A task that was refused never runs.",
			"once":      "A task runs again only if it fails or loses its worker.",
		},
	})
}

func useManyQueues(name string) program {
	var done tally
	return func(p *process) (step, error) {
		var queues [2]*workqueue.Queue[string]
		for i := range queues {
			q, err := workqueue.Open[string](p.Node, fmt.Sprint(name, "/", i), workqueue.Config{})
			if err != nil {
				return nil, err
			}
			queues[i] = q
			p.serve(func(ctx context.Context) error {
				return q.Handle(ctx, func(_ context.Context, t *workqueue.Task[string]) error {
					p.check("once", done.get(t.Payload) == 0 || p.mayRepeat(), "%s runs again", t.Payload)
					done.add(t.Payload)
					return nil
				}, workqueue.Workers{N: 1})
			})
		}
		return func(ctx context.Context, c *call) error {
			var errs [8]error // more calls than a node has senders, so that the queues must share commands
			var wg sync.WaitGroup
			for i := range errs {
				wg.Go(func() { _, errs[i] = queues[i%len(queues)].Submit(ctx, fmt.Sprint(c.id, "/", i)) })
			}
			wg.Wait()
			for i, err := range errs {
				if payload := fmt.Sprint(c.id, "/", i); err == nil {
					c.eventually("not-lost", done.has(payload))
				} else if noEffect(err) {
					c.eventually("no-effect", func(context.Context, *node.Node) error { return want(done.get(payload) == 0, "it ran after: %v", err) })
				}
			}
			return cmp.Or(errs[:]...)
		}, nil
	}
}
