package workqueue_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// reactToDead calls react for each dead task of q, and then purges the task, so that it can no longer be
// redriven. After a crash between the two steps the task is seen again, so react must be idempotent.
func reactToDead[T any](ctx context.Context, q *workqueue.Queue[T], react func(workqueue.TaskInfo) error) error {
	var failed []error
	for t, err := range q.List(ctx, workqueue.Filter{States: []string{"dead"}}) {
		if err != nil {
			return err
		}
		if err = react(t); err == nil {
			_, err = q.Purge(ctx, workqueue.Filter{IDs: []workqueue.TaskID{t.ID}})
		}
		if err != nil {
			failed = append(failed, err) // one such task must not hold up the others
		}
	}
	return errors.Join(failed...)
}

// A schedule reacts to dead tasks. Unlike a check of LastAttempt in the handler, it also sees the tasks that
// expired or crashed their workers, and a crash cannot make it miss one.
func Example_deadTasks() {
	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()
	err := node.Run(ctx, node.Config{Logger: slog.New(slog.DiscardHandler)}, func(ctx context.Context, n *node.Node) error {
		emails, err := workqueue.Open[string](n, "emails", workqueue.Config{MaxAttempts: 1})
		if err != nil {
			return err
		}
		if _, err := emails.Submit(ctx, "nobody@example.com"); err != nil {
			return err
		}
		go func() {
			_ = emails.Handle(ctx, func(context.Context, *workqueue.Task[string]) error {
				return errors.New("no such mailbox")
			}, workqueue.Workers{N: 1})
		}()

		// The next tick repeats the work, so one attempt is enough. Unique keeps two runs from overlapping.
		sweeps, err := workqueue.Open[time.Time](n, "dead-emails", workqueue.Config{MaxAttempts: 1})
		if err != nil {
			return err
		}
		every := workqueue.Every(100 * time.Millisecond) // a real program would take a minute
		err = sweeps.Cron(ctx, "sweep", every, func(tick time.Time) time.Time { return tick }, workqueue.RunOnce, workqueue.Unique("sweep", 0))
		if err != nil {
			return err
		}
		reported := map[workqueue.TaskID]bool{} // a real program would keep this where it survives a crash
		return sweeps.Handle(ctx, func(ctx context.Context, _ *workqueue.Task[time.Time]) error {
			return reactToDead(ctx, emails, func(t workqueue.TaskInfo) error {
				var address string
				if err := t.Payload(&address); err != nil {
					return err
				}
				if !reported[t.ID] {
					reported[t.ID] = true
					fmt.Printf("the email to %s was not sent: %s\n", address, t.Err)
				}
				stop() // ends the example
				return nil
			})
		}, workqueue.Workers{N: 1})
	})
	if err != nil {
		fmt.Println(err)
	}
	// Output: the email to nobody@example.com was not sent: no such mailbox
}
