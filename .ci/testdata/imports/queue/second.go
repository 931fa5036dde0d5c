package sample

import (
	"context"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

type refund struct{ Cents int64 }

// Refunds submits a task and works on its queue.
func Refunds(ctx context.Context, n *node.Node) error {
	q, err := workqueue.Open[refund](n, "refunds", workqueue.Config{})
	if err != nil {
		return err
	}

	if _, err := q.Submit(ctx, refund{}); err != nil {
		return err
	}
	return q.Handle(ctx, func(context.Context, *workqueue.Task[refund]) error { return nil }, workqueue.Workers{})
}
