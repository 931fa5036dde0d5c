package workqueue_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/cron"
)

// A schedule that a user creates at run time is stored once, by any node. The workers know nothing of it.
func ExampleQueue_PutCron() {
	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()
	err := node.Run(ctx, node.Config{Logger: slog.New(slog.DiscardHandler)}, func(ctx context.Context, n *node.Node) error {
		digests, err := workqueue.Open[string](n, "digests", workqueue.Config{})
		if err != nil {
			return err
		}
		schedule, err := cron.Parse("@every 1s", time.UTC) // as the user has typed it
		if err != nil {
			return err
		}
		if err := digests.PutCron(ctx, "digest/ada", schedule, "ada", workqueue.RunOnce, workqueue.FairKey("ada")); err != nil {
			return err
		}

		var first sync.Once
		return digests.Handle(ctx, func(_ context.Context, t *workqueue.Task[string]) error {
			first.Do(func() { fmt.Println("sending the digest of", t.Payload) })
			stop() // ends the example
			return nil
		}, workqueue.Workers{N: 1})
	})
	if err != nil {
		fmt.Println(err)
	}
	// Output: sending the digest of ada
}
