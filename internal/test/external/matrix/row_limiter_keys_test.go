package matrix

import (
	"context"
	"time"

	"github.com/clatter-go/clatter/consensus/limit"
)

func init() {
	row(feature{
		name:     "limiter_keys",
		whenFull: goesOn,
		packages: []string{"consensus/limit"},
		workload: useLimiterKeys,
		promises: promises{"balance": "Peek shows what Allow, Refund and Reset have left, and takes nothing."},
	})
}

func useLimiterKeys(name string) program {
	return func(p *process) (step, error) {
		l := p.Limiter(name, limit.Limit{Rate: 1, Per: 24 * time.Hour, Burst: 10})
		return func(ctx context.Context, c *call) error {
			for i, change := range []func() error{
				func() error { return errOf(l.Allow(ctx, c.id, 4)) },
				func() error { return l.Refund(ctx, c.id, 2) },
				func() error { return l.Reset(ctx, c.id) },
			} {
				if err := change(); err != nil {
					return err
				}
				r, err := l.Peek(ctx, c.id, 1)
				if err != nil {
					return err
				}
				c.check("balance", r.Remaining == 6+2*i || c.undone(), "%d tokens after change %d", r.Remaining, i)
			}
			return nil
		}, nil
	}
}
