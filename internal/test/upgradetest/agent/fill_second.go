//go:build !release1

package main

import (
	"context"
	"errors"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// fillSecond stores what the second release has added to the state.
func fillSecond(ctx context.Context, n *node.Node) error {
	q, err := workqueue.Open[string](n, "tenants", workqueue.Config{ConcurrencyPerKey: 2, DeadRetention: 30 * day})
	if err != nil {
		return err
	}
	return errors.Join(
		errorOf(q.Submit(ctx, "big 1", workqueue.FairKey("big"))),
		errorOf(q.Submit(ctx, "big 2", workqueue.FairKey("big"))),
		errorOf(q.Submit(ctx, "small", workqueue.FairKey("small"))),
		errorOf(q.Submit(ctx, "debounced", workqueue.UniqueUntilStarted("index"), workqueue.Delay(day), workqueue.ExpireAfter(day))),
		n.Admin().SetLimit(ctx, node.LimitMemoryBytes, 1<<30),
		errorOf(n.Counter("deleted").Add(ctx, 5)),
		n.Counter("deleted").Delete(ctx),
	)
}
