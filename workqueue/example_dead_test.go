package workqueue_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// reactToDead calls react for each task of q that dies, until ctx ends. Of the nodes that call it with the same
// name, one at a time does the work. After a crash or an error, the tasks since the stored cursor are seen again, so
// react must be idempotent.
func reactToDead[T any](
	ctx context.Context, n *node.Node, q *workqueue.Queue[T], name string,
	react func(context.Context, workqueue.TaskInfo) error,
) error {
	cursors := n.KV("cursors/")
	return n.Election(name).Keep(ctx, func(ctx context.Context, l *election.Leadership) error {
		stored, err := cursors.Get(ctx, name) // without a cursor, Ends begins at the oldest dead task
		if err != nil && !errors.Is(err, kv.ErrNotFound) {
			return err
		}

		for end, err := range q.Ends(ctx, string(stored.Value), "dead") {
			switch {
			case errors.Is(err, workqueue.ErrGap):
				slog.WarnContext(ctx, "dead tasks were missed", "follower", name, "missed", end.Missed) // -1 is unknown
			case err != nil:
				return err
			default:
				if err := react(ctx, end.Task); err != nil {
					return err // Keep logs it, and starts again from the stored cursor
				}
			}

			// The guard keeps a former leader from moving the cursor back. If a full cluster refuses the write,
			// starting again would repeat this reaction for ever, so a later write catches up instead.
			if _, err := cursors.Put(ctx, name, []byte(end.Cursor), kv.Guard(l)); err != nil && ctx.Err() == nil {
				slog.WarnContext(ctx, "the cursor was not stored", "follower", name, "err", err)
			}
		}
		return nil
	})
}

// One node reacts to dead tasks, and stores its cursor. Unlike a check of LastAttempt in the handler, it also sees
// the tasks that expired or crashed their workers, and a crash cannot make it miss one.
func Example_deadTasks() {
	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()
	cfg := node.Config{Logger: slog.New(slog.DiscardHandler)}
	err := node.Run(ctx, cfg, func(ctx context.Context, n *node.Node) error {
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

		return reactToDead(ctx, n, emails, "dead-emails", func(_ context.Context, t workqueue.TaskInfo) error {
			var address string
			if err := t.Payload(&address); err != nil {
				return err
			}
			fmt.Printf("the email to %s was not sent: %s\n", address, t.Err)
			stop() // ends the example
			return nil
		})
	})
	if err != nil {
		fmt.Println(err)
	}
	// Output: the email to nobody@example.com was not sent: no such mailbox
}
