package workqueue_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"slices"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// One call handles several tasks, and each can have an outcome of its own.
func ExampleQueue_HandleBatch() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()

	insert := func(_ context.Context, tasks []*workqueue.BatchTask[int]) error {
		var rows []int
		for _, t := range tasks {
			if t.Payload < 0 {
				t.SetOutcome(workqueue.Dead(errors.New("negative amount")))
				continue
			}
			rows = append(rows, t.Payload)
		}
		slices.Sort(rows)
		fmt.Println("inserting", rows)
		return nil // applies to every task that has no outcome yet
	}
	worker := func(ctx context.Context, n *node.Node) error {
		payments, err := workqueue.Open[int](n, "payments", workqueue.Config{})
		if err != nil {
			return err
		}
		// A batch starts when it is full, or when its first task has waited for Wait.
		return payments.HandleBatch(ctx, insert, workqueue.Batch{Size: 3, Wait: time.Minute}, workqueue.Workers{N: 1})
	}
	producer := func(ctx context.Context, n *node.Node) error {
		defer stop() // ends the example
		payments, err := workqueue.Open[int](n, "payments", workqueue.Config{})
		if err != nil {
			return err
		}
		ids, err := payments.SubmitSlice(ctx, []int{10, -5, 30})
		if err != nil {
			return err
		}
		for _, id := range ids {
			result, err := payments.Wait(ctx, id)
			if err != nil {
				return err
			}
			fmt.Println(result.State)
		}
		return nil
	}

	if err := node.Run(ctx, node.Config{Logger: slog.New(slog.DiscardHandler)}, worker, producer); err != nil {
		log.Fatal(err)
	}
	// Output:
	// inserting [10 30]
	// done
	// dead
	// done
}

// A retry continues after the last checkpoint. If a worker is lost, its latest checkpoints may be lost
// with it, so each step must still be safe to repeat.
func ExampleTask_Checkpoint() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()

	upload := func(_ context.Context, t *workqueue.Task[[]string]) error {
		next := 0
		if _, err := t.Resume(&next); err != nil { // leaves next alone if there is no checkpoint
			return err
		}
		for ; next < len(t.Payload); next++ {
			if t.Attempt == 1 && next == 2 {
				return errors.New("connection reset")
			}
			fmt.Println("attempt", t.Attempt, "uploads", t.Payload[next])
			if err := t.Checkpoint(next + 1); err != nil {
				return err
			}
		}
		stop() // ends the example
		return nil
	}

	err := node.Run(ctx, node.Config{Logger: slog.New(slog.DiscardHandler)}, func(ctx context.Context, n *node.Node) error {
		uploads, err := workqueue.Open[[]string](n, "uploads", workqueue.Config{
			Backoff: func(int, error) time.Duration { return time.Millisecond },
		})
		if err != nil {
			return err
		}
		if _, err := uploads.Submit(ctx, []string{"a.csv", "b.csv", "c.csv"}); err != nil {
			return err
		}
		return uploads.Handle(ctx, upload, workqueue.Workers{N: 1})
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output:
	// attempt 1 uploads a.csv
	// attempt 1 uploads b.csv
	// attempt 2 uploads c.csv
}

// Middleware wraps every attempt, whatever the type of the payload. This one reports only the failure
// after which a task is dead.
func ExampleMiddleware_finalFailure() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()

	report := func(next workqueue.Run) workqueue.Run {
		return func(ctx context.Context, t workqueue.TaskInfo) error {
			err := next(ctx, t)
			switch {
			case err == nil, errors.Is(err, workqueue.ErrSnoozed), errors.Is(err, workqueue.ErrDiscarded): // not a failure
			case ctx.Err() != nil && !errors.Is(context.Cause(ctx), workqueue.ErrTimeout): // interrupted or cancelled
			case t.LastAttempt, errors.Is(err, workqueue.ErrDead):
				fmt.Printf("a task of %s has failed for good: %v\n", t.Queue, err)
				stop() // ends the example
			}
			return err
		}
	}
	deliver := func(_ context.Context, t *workqueue.Task[string]) error {
		fmt.Println("attempt", t.Attempt)
		return errors.New("status 503")
	}

	err := node.Run(ctx, node.Config{Logger: slog.New(slog.DiscardHandler)}, func(ctx context.Context, n *node.Node) error {
		webhooks, err := workqueue.Open[string](n, "webhooks", workqueue.Config{
			MaxAttempts: 2,
			Backoff:     func(int, error) time.Duration { return time.Millisecond },
		})
		if err != nil {
			return err
		}
		if _, err := webhooks.Submit(ctx, "order 42 is paid"); err != nil {
			return err
		}
		return webhooks.Handle(ctx, deliver, workqueue.Workers{N: 1, Use: []workqueue.Middleware{report}})
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output:
	// attempt 1
	// attempt 2
	// a task of webhooks has failed for good: status 503
}
