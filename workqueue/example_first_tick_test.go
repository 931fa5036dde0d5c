package workqueue_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// scheduleFromNow registers a schedule, and submits its first task unless any node has ever done so. The key and
// the task are one transaction, so neither a crash nor a concurrent start can leave one without the other.
func scheduleFromNow(ctx context.Context, started *kv.KV, q *workqueue.Queue[time.Time], name string, s workqueue.Schedule) error {
	inOrder := workqueue.OrderKey(name) // the first tick may come while the first task runs
	_, err := started.Txn(ctx, func(tx *kv.Tx) error {
		if _, err := tx.Get(name); !errors.Is(err, kv.ErrNotFound) {
			return err
		}
		tx.Put(name, nil)
		_, err := q.Submit(ctx, time.Now(), workqueue.InTx(tx), inOrder)
		return err
	})
	if err != nil {
		return err
	}
	return q.Cron(ctx, name, s, func(tick time.Time) time.Time { return tick }, workqueue.RunOnce, inOrder)
}

// A new schedule runs at once, instead of only at its first tick, and only once however many nodes start.
func Example_firstTaskAtOnce() {
	err := node.Run(context.Background(), node.Config{Logger: slog.New(slog.DiscardHandler)}, func(ctx context.Context, n *node.Node) error {
		reports, err := workqueue.Open[time.Time](n, "reports", workqueue.Config{})
		if err != nil {
			return err
		}
		starts := make(chan error)
		for range 3 { // as three nodes would
			go func() {
				starts <- scheduleFromNow(ctx, n.KV("started/reports/"), reports, "yearly", workqueue.Every(365*24*time.Hour))
			}()
		}
		if err := errors.Join(<-starts, <-starts, <-starts); err != nil {
			return err
		}
		stats, err := reports.Stats(ctx)
		fmt.Println("tasks:", stats.Ready)
		return err
	})
	if err != nil {
		fmt.Println(err)
	}
	// Output: tasks: 1
}
