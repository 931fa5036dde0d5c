package matrix

import (
	"context"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node"
)

func init() {
	row(feature{
		name:     "latches",
		packages: []string{"consensus/barrier"},
		workload: useLatches,
		promises: promises{
			"closed": "A latch opens only after its count of calls, in which a OnceKey counts once.",
			"open":   "A latch stays open.",
		},
	})
}

func useLatches(name string) program {
	return func(p *process) (step, error) {
		return func(ctx context.Context, c *call) error {
			run := name + "/" + c.id
			latch := p.Latch(run, 2)
			for range 2 {
				if err := latch.CountDown(ctx, kv.OnceKey(run)); err != nil {
					return err
				}
			}
			brief, cancel := context.WithTimeout(ctx, workTime)
			defer cancel()
			c.check("closed", latch.Wait(brief) != nil, "%s opened early", run)
			if err := latch.CountDown(ctx); err != nil || c.undone() {
				return err
			}
			c.eventually("open", func(ctx context.Context, n *node.Node) error { return n.Latch(run, 2).Wait(ctx) })
			return latch.Wait(ctx)
		}, nil
	}
}
