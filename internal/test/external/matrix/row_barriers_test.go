package matrix

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
)

func init() {
	row(feature{
		name:     "barriers",
		packages: []string{"consensus/barrier"},
		workload: useBarriers,
		promises: promises{
			"together": "Enter returns when all parties have called it.",
			"parties":  "A generation has no more participants than the barrier has parties.",
		},
	})
}

func useBarriers(name string) program {
	var entered tally
	var calls atomic.Int64
	return func(p *process) (step, error) {
		b := p.Barrier(name, 2)
		return func(ctx context.Context, c *call) error {
			calls.Add(1)
			generation, err := b.Enter(ctx)
			if err != nil {
				return err
			}
			if !c.undone() {
				count := entered.add(fmt.Sprint(generation))
				c.check("parties", count <= 2, "%d participants in generation %d", count, generation)
				c.check("together", count > 1 || calls.Add(-2) >= 0, "generation %d began with one participant", generation)
			}
			return errors.Join(pause(ctx, workTime), p.frees(b.Leave(ctx, generation)))
		}, nil
	}
}
