package matrix

import (
	"cmp"
	"context"
	"errors"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/twophase"
	"github.com/clatter-go/clatter/node"
)

func init() {
	row(feature{
		name:     "twophase",
		packages: []string{"consensus/twophase"},
		workload: useTwoPhase,
		promises: promises{
			"atomic":    "All branches and the keys of Tx.KV commit or none does, as the result of Do says.",
			"recovered": "Recovery finishes every prepared branch.",
		},
	})
}

func useTwoPhase(name string) program {
	orders, stock := &database{}, &database{}
	return func(p *process) (step, error) {
		co, err := twophase.Open(p.Node, name, map[string]twophase.Participant{"orders": orders, "stock": stock}, twophase.Config{})
		if err != nil {
			return nil, err
		}
		p.serve(co.Run)
		return func(ctx context.Context, c *call) error {
			key := name + "/" + c.id
			err := co.Do(ctx, func(ctx context.Context, tx *twophase.Tx) error {
				tx.KV(func(tx *kv.Tx) error {
					tx.Put(key, nil, kv.IfAbsent())
					return nil
				})
				return cmp.Or(tx.Prepare(ctx, "orders", orders.prepare(key)), pause(ctx, workTime), tx.Prepare(ctx, "stock", stock.prepare(key)))
			})
			c.eventually("recovered", func(context.Context, *node.Node) error {
				return want(!orders.inDoubt(key) && !stock.inDoubt(key), "%s is still prepared after: %v", key, err)
			})
			c.eventually("atomic", func(ctx context.Context, n *node.Node) error {
				commits := orders.committed.get(key) + stock.committed.get(key)
				if commits == 0 {
					return cmp.Or(want(err != nil, "Do returned nil and nothing committed"), isAbsent(key)(ctx, n))
				}
				return cmp.Or(want(commits == 2 && !errors.Is(err, twophase.ErrAborted), "%d commits after: %v", commits, err), isPresent(key)(ctx, n))
			})
			return p.underLease(err)
		}, nil
	}
}
