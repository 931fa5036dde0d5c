package workqueue_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// Submit returns once the cluster has stored the task. The task then waits until a node handles its queue.
func ExampleQueue_Submit() {
	ctx := context.Background()
	n, err := node.Start(ctx, node.Config{Logger: slog.New(slog.DiscardHandler)}) // a cluster of one
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = n.Leave(ctx) }()

	type email struct{ To, Subject string }
	emails, err := workqueue.Open[email](n, "emails", workqueue.Config{})
	if err != nil {
		fmt.Println(err)
		return
	}

	// Options apply to one task. This one does not start before tomorrow.
	id, err := emails.Submit(ctx, email{"ada@example.com", "How was your first day?"}, workqueue.Delay(24*time.Hour))
	if err != nil {
		fmt.Println("submitting:", err)
		return
	}
	info, err := emails.Info(ctx, id)
	fmt.Println(info.State, err)

	// If the context ends during a call, the task may have been stored all the same. With a OnceKey,
	// the call can be repeated for up to an hour, and returns the ID of the first task instead of adding a second.
	welcome, key := email{"ada@example.com", "Welcome"}, workqueue.OnceKey("welcome/ada")
	first, err := emails.Submit(ctx, welcome, key)
	if err != nil {
		fmt.Println("submitting:", err)
		return
	}
	second, err := emails.Submit(ctx, welcome, key)
	fmt.Println("same task:", first == second, err)
	// Output:
	// scheduled <nil>
	// same task: true <nil>
}

// Handle runs a queue's tasks on this node until its context ends. Call it on every node that
// should share the work. A task can run more than once, so its handler must be safe to repeat.
func ExampleQueue_Handle() {
	ctx := context.Background()
	n, err := node.Start(ctx, node.Config{Logger: slog.New(slog.DiscardHandler)}) // a cluster of one
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = n.Leave(ctx) }()

	emails, err := workqueue.Open[string](n, "emails", workqueue.Config{MaxAttempts: 3})
	if err != nil {
		fmt.Println(err)
		return
	}

	// Returning nil completes the task. After an error, it runs again later, up to MaxAttempts times in all.
	send := func(_ context.Context, t *workqueue.Task[string]) error {
		fmt.Println("attempt", t.Attempt, "for", t.Payload)
		if t.Attempt == 1 {
			return errors.New("the mail server is busy")
		}
		return nil
	}

	// Handle blocks, so it needs a goroutine of its own.
	working, stop := context.WithCancel(ctx)
	defer stop()
	stopped := make(chan error, 1)
	go func() { stopped <- emails.Handle(working, send, workqueue.Workers{N: 4}) }()

	id, err := emails.Submit(ctx, "ada@example.com")
	if err != nil {
		fmt.Println("submitting:", err)
		return
	}
	result, err := emails.Wait(ctx, id)
	fmt.Println(result.State, err)

	// Handle returns when the running handlers have finished.
	stop()
	fmt.Println("stopped:", <-stopped)
	// Output:
	// attempt 1 for ada@example.com
	// attempt 2 for ada@example.com
	// done <nil>
	// stopped: <nil>
}
