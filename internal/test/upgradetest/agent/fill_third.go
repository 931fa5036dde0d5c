//go:build !release1 && !release2

package main

import (
	"context"
	"errors"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// fillThird stores what the third release has added to the state.
func fillThird(ctx context.Context, n *node.Node) error {
	q, err := workqueue.Open[string](n, "reports", workqueue.Config{})
	if err != nil {
		return err
	}
	group, err := q.OpenGroup(ctx, "summary")
	if err != nil {
		return err
	}
	return errors.Join(
		errorOf(q.Submit(ctx, "part", workqueue.InGroup(group))),
		errorOf(q.Submit(ctx, "first draft", workqueue.Debounce("draft", day))),
		errorOf(q.Submit(ctx, "second draft", workqueue.Debounce("draft", day))),
		q.Override(ctx, workqueue.Overrides{Concurrency: 7}),
		q.Cron(ctx, "yearly", workqueue.Every(365*day), func(time.Time) string { return "tick" }, workqueue.RunOnce),
		q.PauseCron(ctx, "yearly"),
	)
}
