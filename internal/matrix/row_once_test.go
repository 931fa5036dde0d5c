package matrix

import (
	"cmp"
	"context"
	"fmt"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/node"
)

func init() {
	row(feature{
		name:     "once",
		packages: []string{"consensus/once"},
		workload: useOnce,
		promises: promises{
			"once":     "The function runs again only if its node failed before the result was stored.",
			"replayed": "Later calls on any node get the stored result.",
			"reserved": "At a limit, Do is refused without running the function.",
		},
	})
}

func useOnce(name string) program {
	var charges tally
	return func(p *process) (step, error) {
		return func(ctx context.Context, c *call) error {
			key := name + "/" + c.id
			pay := func(ctx context.Context, n *node.Node) (string, bool, error) {
				return once.Do(ctx, n, key, func(ctx context.Context, _ lock.Token) (string, error) {
					if err := pause(ctx, workTime); err != nil {
						return "", err
					}
					count := charges.add(key)
					c.check("once", count == 1 || c.mayRepeat(), "%s ran twice", key)
					return fmt.Sprint("receipt ", count), nil
				}, once.Input([]byte("19.99 EUR")))
			}
			receipt, _, err := pay(ctx, p.Node)
			c.check("reserved", !isAny(err, refusals) || charges.get(key) == 0, "the function ran: %v", err)
			if err != nil {
				return err
			}
			c.eventually("replayed", func(ctx context.Context, n *node.Node) error {
				again, replayed, err := pay(ctx, n)
				return cmp.Or(err, want(replayed && again == receipt, "%q, and at first %q", again, receipt))
			})
			return nil
		}, nil
	}
}
