package matrix

import (
	"cmp"
	"context"

	"github.com/clatter-go/clatter/membership"
	"github.com/clatter-go/clatter/node"
)

func init() {
	row(feature{
		name:     "admin",
		packages: []string{"node", "membership"},
		workload: useAdmin,
		grants:   []node.Role{{Admin: true}},
		promises: promises{
			"raise": "An operator can raise a limit when one is reached.",
		},
	})
}

func useAdmin(string) program {
	return func(p *process) (step, error) {
		return func(ctx context.Context, c *call) error {
			err := p.Admin().SetLimit(ctx, node.LimitIdleNames, 20_000)
			c.check("raise", !isAny(err, refusals), "%v", err)
			if err := cmp.Or(err, errOf(p.Admin().Report(ctx))); err != nil {
				return err
			}
			alive := 0
			for m := range p.Members() {
				if m.State == membership.StateAlive {
					alive++
				}
			}
			return want(alive == 3, "%d members are alive", alive)
		}, nil
	}
}
