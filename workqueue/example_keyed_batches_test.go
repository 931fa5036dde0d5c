package workqueue_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/url"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// notifier merges the notifications of each user. They wait as keys, and a task's payload is the user.
type notifier struct {
	pending *kv.KV
	flushes *workqueue.Queue[string]
	delay   time.Duration
}

func userPrefix(user string) string { return url.PathEscape(user) + "/" }

// add stores a notification and submits a flush in one transaction, so none is left without a flush.
// Until that flush starts, further calls submit no other. OrderKey keeps two flushes from overlapping.
func (n notifier) add(ctx context.Context, user, id, text string) error {
	_, err := n.pending.Txn(ctx, func(tx *kv.Tx) error {
		tx.Put(userPrefix(user)+id, []byte(text))
		_, err := n.flushes.Submit(ctx, user, workqueue.InTx(tx), workqueue.Delay(n.delay), workqueue.UniqueUntilStarted(user), workqueue.OrderKey(user))
		return err
	})
	return err
}

// flush sends the user's notifications, and then deletes only those, because more may have arrived.
// After a crash between the two steps, they are sent again.
func (n notifier) flush(ctx context.Context, user string, send func(texts []string) error) error {
	var keys, texts []string
	for e, err := range n.pending.Scan(ctx, userPrefix(user)) {
		if err != nil {
			return err
		}
		keys, texts = append(keys, e.Key), append(texts, string(e.Value))
	}
	if len(keys) == 0 {
		return nil // the flush before has sent them
	}
	if err := send(texts); err != nil {
		return err
	}
	for _, key := range keys {
		if _, err := n.pending.Delete(ctx, key); err != nil {
			return err
		}
	}
	return nil
}

// Items are collected for each key, and one task handles all that have arrived within a delay.
func Example_batchesByKey() {
	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()
	err := node.Run(ctx, node.Config{Logger: slog.New(slog.DiscardHandler)}, func(ctx context.Context, n *node.Node) error {
		flushes, err := workqueue.Open[string](n, "notifications", workqueue.Config{})
		if err != nil {
			return err
		}
		notes := notifier{pending: n.KV("notifications/"), flushes: flushes, delay: 100 * time.Millisecond}
		for i, text := range []string{"a like", "a comment", "a new follower"} {
			if err := notes.add(ctx, "ada", fmt.Sprint(i), text); err != nil {
				return err
			}
		}
		stats, err := flushes.Stats(ctx)
		if err != nil {
			return err
		}
		fmt.Println("tasks:", stats.Scheduled+stats.Ready)
		return flushes.Handle(ctx, func(ctx context.Context, t *workqueue.Task[string]) error {
			defer stop() // ends the example
			return notes.flush(ctx, t.Payload, func(texts []string) error {
				fmt.Printf("to %s: %q\n", t.Payload, texts)
				return nil
			})
		}, workqueue.Workers{N: 4})
	})
	if err != nil {
		fmt.Println(err)
	}
	// Output:
	// tasks: 1
	// to ada: ["a like" "a comment" "a new follower"]
}
