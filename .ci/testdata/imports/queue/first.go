// Package sample uses one payload type in each file.
package sample

import (
	"context"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

type order struct{ ID string }

// Orders submits a task and works on its queue.
func Orders(ctx context.Context, n *node.Node) error {
	q, err := workqueue.Open[order](n, "orders", workqueue.Config{})
	if err != nil {
		return err
	}

	if _, err := q.Submit(ctx, order{}); err != nil {
		return err
	}
	return q.Handle(ctx, func(context.Context, *workqueue.Task[order]) error { return nil }, workqueue.Workers{})
}
