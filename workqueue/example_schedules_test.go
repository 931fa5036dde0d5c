package workqueue_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/cron"
)

// followSchedules keeps the schedules of q equal to the keys in store, until ctx ends. A key is the name of
// a schedule and the payload of its tasks, and its value is a cron expression. Every worker runs this
// function, and nothing else may add schedules to q.
func followSchedules(ctx context.Context, store *kv.KV, q *workqueue.Queue[string]) error {
	wanted := map[string]bool{}
	for c, err := range store.Watch(ctx, "", kv.Resync()) {
		if err != nil {
			return err
		}
		name := c.Entry.Key
		switch c.Kind {
		case kv.Init, kv.Put:
			wanted[name] = true
			err = addSchedule(ctx, q, name, string(c.Entry.Value))
		case kv.Delete:
			delete(wanted, name)
			err = removeSchedule(ctx, q, name)
		case kv.Synced: // a key may have been deleted while no worker ran
			err = removeOthers(ctx, q, wanted)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// addSchedule only logs a schedule that is refused, because one user's mistake must not stop the others.
func addSchedule(ctx context.Context, q *workqueue.Queue[string], name, expression string) error {
	schedule, err := cron.Parse(expression, time.UTC)
	if err == nil {
		err = q.Cron(ctx, name, schedule, func(time.Time) string { return name }, workqueue.RunOnce)
		if !errors.Is(err, consensus.ErrInvalid) && !errors.Is(err, workqueue.ErrFull) {
			return err
		}
	}
	slog.Warn("a schedule was not registered", "name", name, "err", err)
	return nil
}

// removeSchedule accepts that another worker was first, and a key that is not a valid name of a schedule.
func removeSchedule(ctx context.Context, q *workqueue.Queue[string], name string) error {
	if err := q.RemoveCron(ctx, name); !errors.Is(err, workqueue.ErrNoSchedule) && !errors.Is(err, consensus.ErrInvalid) {
		return err
	}
	return nil
}

func removeOthers(ctx context.Context, q *workqueue.Queue[string], wanted map[string]bool) error {
	stored, err := q.Crons(ctx)
	for _, s := range stored {
		if err == nil && !wanted[s.Name] {
			err = removeSchedule(ctx, q, s.Name)
		}
	}
	return err
}

// Schedules that users create at run time are stored as keys, so that each worker registers them again
// after a deploy. Any node adds one with Put, and removes it with Delete.
func Example_schedulesAtRunTime() {
	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()
	err := node.Run(ctx, node.Config{Logger: slog.New(slog.DiscardHandler)}, func(ctx context.Context, n *node.Node) error {
		store := n.KV("schedules/digests/")
		digests, err := workqueue.Open[string](n, "digests", workqueue.Config{})
		if err != nil {
			return err
		}
		if _, err := store.Put(ctx, "ada", []byte("@every 1s")); err != nil {
			return err
		}
		var first sync.Once
		go func() {
			_ = digests.Handle(ctx, func(_ context.Context, t *workqueue.Task[string]) error {
				first.Do(func() { fmt.Println("sending the digest of", t.Payload) })
				stop() // ends the example
				return nil
			}, workqueue.Workers{N: 1})
		}()
		return followSchedules(ctx, store, digests)
	})
	if err != nil {
		fmt.Println(err)
	}
	// Output: sending the digest of ada
}
