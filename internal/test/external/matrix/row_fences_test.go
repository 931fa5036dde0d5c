package matrix

import (
	"context"
	"errors"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
)

func init() {
	row(feature{
		name:     "fences",
		whenFull: goesOn,
		packages: []string{"consensus/lock"},
		workload: useFences,
		detail:   true,
		promises: promises{
			"stale":     "A fence refuses a token below one that it has admitted.",
			"exclusive": "A Run with a larger token waits for the function of a smaller one.",
		},
	})
}

func useFences(name string) program {
	var device resource
	return func(p *process) (step, error) {
		return func(ctx context.Context, c *call) error {
			token := lock.Token(c.began + 1)
			err := p.Fence().Run(ctx, name, token, func(ctx context.Context) error {
				c.eventually("stale", func(ctx context.Context, n *node.Node) error {
					err := n.Fence().Admit(ctx, name, token-1)
					return want(errors.Is(err, lock.ErrStaleToken), "token %d: %v", token-1, err)
				})
				return device.use(ctx, p, 0, workTime)
			})
			return except(err, lock.ErrStaleToken)
		}, nil
	}
}
