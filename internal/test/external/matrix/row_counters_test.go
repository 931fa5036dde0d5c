package matrix

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"

	"github.com/clatter-go/clatter/consensus/counter"
	"github.com/clatter-go/clatter/node"
)

func init() {
	row(feature{
		name:     "counters",
		whenFull: updates,
		packages: []string{"consensus/counter"},
		workload: useCounters,
		promises: promises{
			"once":    "An Add is applied at most once, and a repeat with its OnceKey gets the first result.",
			"durable": "An Add that returns nil is durable.",
			"unique":  "Next never returns an ID twice.",
		},
	})
}

func useCounters(name string) program {
	var ids tally
	var tried atomic.Int64
	return func(p *process) (step, error) {
		hits := p.Counter(name)
		return func(ctx context.Context, c *call) error {
			key := counter.OnceKey(name + "/" + c.id)
			tried.Add(1)
			total, err := hits.Add(ctx, 1, key)
			if noEffect(err) {
				tried.Add(-1)
			}
			if err != nil {
				return err
			}
			c.check("once", total <= tried.Load(), "%d after %d calls", total, tried.Load())
			c.eventually("durable", func(ctx context.Context, n *node.Node) error {
				now, err := n.Counter(name).Get(ctx)
				return cmp.Or(err, want(now >= total, "%d, was %d", now, total))
			})
			c.eventually("once", func(ctx context.Context, n *node.Node) error {
				again, err := n.Counter(name).Add(ctx, 1, key)
				return cmp.Or(err, want(again == total, "%d, and at first %d", again, total))
			})
			id, err := hits.Next(ctx)
			c.check("unique", err != nil || ids.add(fmt.Sprint(id)) == 1, "ID %d repeats", id)
			return err
		}, nil
	}
}
