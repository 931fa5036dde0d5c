package matrix

import (
	"cmp"
	"context"
	"errors"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
)

func init() {
	row(feature{
		name:     "resizes",
		whenFull: goesOn,
		packages: []string{"consensus/lock"},
		workload: useResizes,
		detail:   true,
		grants:   []node.Role{{Manage: []string{"app/"}}},
		promises: promises{
			"durable":     "The number of permits stays as Resize has set it.",
			"old-handles": "After Resize, a Semaphore that was made with the previous number still works.",
		},
	})
}

func useResizes(name string) program {
	return func(p *process) (step, error) {
		return func(ctx context.Context, c *call) error {
			own := name + "/" + c.id
			pool := p.Semaphore(own, 3)
			if err := cmp.Or(p.Semaphore(own, 2).Resize(ctx, 3), pool.Resize(ctx, 4)); err != nil {
				return err
			}
			c.eventually("durable", func(ctx context.Context, n *node.Node) error {
				info, err := n.Semaphore(own, 4).Info(ctx)
				return cmp.Or(err, want(info.Permits == 4, "%+v", info))
			})
			h, err := pool.TryAcquire(ctx, 1)
			mismatch := errors.As(err, new(*lock.MismatchError))
			c.check("old-handles", !mismatch, "%v", err)
			if mismatch {
				return nil
			}
			if err != nil {
				return err
			}
			return p.frees(h.Unlock(ctx))
		}, nil
	}
}
