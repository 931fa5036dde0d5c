//go:build upgrade && !release1 && !release2

package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/backup"
	"github.com/clatter-go/clatter/workqueue"
)

func setBackupStore(cfg *node.Config, dir, keyFile string) {
	if dir != "" {
		cfg.Backups.Store, cfg.Backups.KeyFile = backup.Dir(dir), keyFile
	}
}

// backlogCommand runs a command on two queues of consecutive numbers: "backlog", which has tasks from
// 0 up, and "ticks", to which a schedule adds the Unix time of every second.
func backlogCommand(ctx context.Context, n *node.Node, command, arg string) (string, error) {
	tasks, err := workqueue.Open[int64](n, "backlog", workqueue.Config{})
	if err != nil {
		return "", err
	}
	ticks, err := workqueue.Open[int64](n, "ticks", workqueue.Config{})
	if err != nil {
		return "", err
	}

	switch command {
	case "submit":
		count, err := strconv.ParseInt(arg, 10, 64)
		if err != nil {
			return "", err
		}
		return "null", submitNumbers(ctx, tasks, count)

	case "schedule":
		return "null", ticks.Cron(ctx, "seconds", workqueue.Every(time.Second), time.Time.Unix, workqueue.RunAll)

	case "tasks":
		return number(countAscending(ctx, tasks))

	case "ticks":
		if schedules, err := ticks.Crons(ctx); err != nil || len(schedules) != 1 {
			return "", errors.Join(fmt.Errorf("found %d schedules instead of 1", len(schedules)), err)
		}
		return number(countAscending(ctx, ticks))

	case "hold": // four workers whose tasks never end
		go func() {
			log.Print(tasks.Handle(context.WithoutCancel(ctx), hold, workqueue.Workers{N: 4, Drain: time.Millisecond}))
		}()
		return "null", nil

	case "held":
		return number(held.Load(), nil)

	case "drain":
		return number(drain(ctx, tasks))
	}
	return "", fmt.Errorf("unknown command %q", command)
}

// held counts the running calls of hold.
var held atomic.Int64

func hold(ctx context.Context, _ *workqueue.Task[int64]) error {
	held.Add(1)
	defer held.Add(-1)
	<-ctx.Done()
	return ctx.Err()
}

func submitNumbers(ctx context.Context, q *workqueue.Queue[int64], count int64) error {
	const batch = 5000
	for first := int64(0); first < count; first += batch {
		_, err := q.SubmitAll(ctx, func(yield func(int64, []workqueue.TaskOption) bool) {
			for i := first; i < min(first+batch, count); i++ {
				if !yield(i, nil) {
					return
				}
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// countAscending counts the tasks of a queue. It fails if their payloads repeat or skip a number, or go back.
func countAscending(ctx context.Context, q *workqueue.Queue[int64]) (int64, error) {
	var count, previous int64
	for task, err := range q.List(ctx, workqueue.Filter{}) {
		if err != nil {
			return 0, err
		}
		var payload int64
		if err := task.Payload(&payload); err != nil {
			return 0, err
		}

		if count > 0 && payload != previous+1 {
			return 0, fmt.Errorf("task %s has the payload %d after %d", task.ID, payload, previous)
		}
		count, previous = count+1, payload
	}
	return count, nil
}

// drain runs tasks until none is left, and returns the number of distinct payloads.
func drain(ctx context.Context, q *workqueue.Queue[int64]) (int64, error) {
	stats, err := q.Stats(ctx)
	if err != nil {
		return 0, err
	}
	working, stop := context.WithCancel(ctx)
	defer stop()
	var mu sync.Mutex
	seen := map[int64]bool{}
	err = q.HandleBatch(working, func(_ context.Context, batch []*workqueue.BatchTask[int64]) error {
		mu.Lock()
		defer mu.Unlock()
		for _, task := range batch {
			seen[task.Payload] = true
		}
		if len(seen) == stats.Ready {
			stop()
		}
		return nil
	}, workqueue.Batch{Size: 1000}, workqueue.Workers{N: 2})
	if errors.Is(err, context.Canceled) {
		err = nil
	}
	mu.Lock()
	defer mu.Unlock()
	return int64(len(seen)), errors.Join(err, ctx.Err())
}
