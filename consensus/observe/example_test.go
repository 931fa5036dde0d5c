package observe_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/clatter-go/clatter/consensus/observe"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// Hooks carry a request's ID from the submitter of a task to its worker.
func Example() {
	type requestID struct{}
	hooks := observe.Hooks{
		Submit: func(ctx context.Context, t observe.Task) (context.Context, func(string, error)) {
			if id, ok := ctx.Value(requestID{}).(string); ok {
				t.Carry["request"] = id
			}
			return ctx, nil
		},
		Attempt: func(ctx context.Context, t observe.Task) (context.Context, func(error)) {
			return context.WithValue(ctx, requestID{}, t.Carry["request"]), nil
		},
	}

	err := node.Run(context.Background(), node.Config{Hooks: []observe.Hooks{hooks}}, func(ctx context.Context, n *node.Node) error {
		if err := n.Ready(ctx); err != nil {
			return err
		}
		emails, err := workqueue.Open[string](n, "emails", workqueue.Config{})
		if err != nil {
			return err
		}
		if _, err := emails.Submit(context.WithValue(ctx, requestID{}, "r-42"), "ada@example.com"); err != nil {
			return err
		}
		task, err := emails.Reserve(ctx, time.Minute)
		if err != nil {
			return err
		}
		fmt.Println("submitted by request", task.Context().Value(requestID{}))
		return task.Ack(ctx)
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output: submitted by request r-42
}
