package workqueue_test

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// Three queues share ten workers. While all have tasks, they get six, three and one.
func ExampleNewPool() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	n, err := node.Start(ctx, node.Config{Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer func() { _ = n.Leave(ctx) }()

	pool := workqueue.NewPool(10)
	for name, weight := range map[string]int{"critical": 6, "default": 3, "low": 1} {
		q, err := workqueue.Open[string](n, name, workqueue.Config{})
		if err != nil {
			fmt.Println(err)
			return
		}
		go func() {
			_ = q.Handle(ctx, func(_ context.Context, t *workqueue.Task[string]) error {
				return t.SetResult("sent to " + t.Payload)
			}, workqueue.Workers{Pool: pool, Weight: weight})
		}()

		id, err := q.Submit(ctx, "ada@example.com")
		if err != nil {
			fmt.Println(err)
			return
		}
		r, err := q.Wait(ctx, id)
		fmt.Println(name, r.State, err)
	}
	// Unordered output:
	// critical done <nil>
	// default done <nil>
	// low done <nil>
}
