package node_test

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// Run starts a node and calls each function in a goroutine of its own. When it is time to stop, it
// cancels their context, waits for them, and leaves the cluster.
func ExampleRun() {
	// A server passes context.Background(), because Run stops by itself on SIGINT and SIGTERM.
	ctx, stop := context.WithCancel(context.Background())
	defer stop()

	worker := func(ctx context.Context, n *node.Node) error {
		emails, err := workqueue.Open[string](n, "emails", workqueue.Config{})
		if err != nil {
			return err
		}
		// Handle blocks until ctx ends.
		return emails.Handle(ctx, func(_ context.Context, t *workqueue.Task[string]) error {
			fmt.Println("sending to", t.Payload)
			return nil
		}, workqueue.Workers{N: 4})
	}
	producer := func(ctx context.Context, n *node.Node) error {
		defer stop() // ends the example
		emails, err := workqueue.Open[string](n, "emails", workqueue.Config{})
		if err != nil {
			return err
		}
		id, err := emails.Submit(ctx, "ada@example.com")
		if err != nil {
			return err
		}
		result, err := emails.Wait(ctx, id)
		fmt.Println(result.State)
		return err
	}

	// This is a cluster of one on loopback. A deployed program gets its Config from node.ConfigFromEnv.
	err := node.Run(ctx, node.Config{Logger: slog.New(slog.DiscardHandler)}, worker, producer)
	fmt.Println("stopped:", err)
	// Output:
	// sending to ada@example.com
	// done
	// stopped: <nil>
}
