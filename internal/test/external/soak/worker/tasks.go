//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/clatter-go/clatter/internal/test/external/soak/event"
	"github.com/clatter-go/clatter/workqueue"
)

var errPlanned = errors.New("planned failure")

func startTasks(ctx context.Context, w *worker) error {
	q, err := workqueue.Open[string](w.node, "work", workqueue.Config{Retention: time.Minute})
	if err != nil {
		return err
	}
	w.serve(ctx, "Handle of the tasks", func() error { return q.Handle(ctx, handleTask, workqueue.Workers{N: 2}) })
	w.write(ctx, 3*time.Second, func(ctx context.Context) {
		key, start := fmt.Sprint(period(time.Second)), now()
		id, err := q.Submit(ctx, key, workqueue.Unique(key, 24*time.Hour))
		finish(event.Event{Kind: event.Submit, Start: start, Key: key, ID: fmt.Sprint(id)}, err)
	})
	w.finals = append(w.finals, func(ctx context.Context) error { return drain(ctx, q, event.TaskDead) })
	return nil
}

func handleTask(ctx context.Context, t *workqueue.Task[string]) error {
	record(event.Event{Kind: event.TaskStart, Key: t.Payload, ID: fmt.Sprint(t.ID), Token: uint64(t.Claim)})
	if !sleep(ctx, rand.N(time.Second)) {
		return ctx.Err()
	}
	if t.Attempt == 1 && rand.N(10) == 0 {
		return errPlanned
	}
	record(event.Event{Kind: event.TaskDone, ID: fmt.Sprint(t.ID)})
	return nil
}

// drain waits until q has no unfinished task, and records each dead one as an event of the given kind.
func drain[T any](ctx context.Context, q *workqueue.Queue[T], dead event.Kind) error {
	err := until(ctx, func() error {
		s, err := q.Stats(ctx)
		if err == nil && s.Ready+s.Running+s.Retry+s.Scheduled+s.Waiting > 0 {
			return fmt.Errorf("a queue has unfinished tasks: %+v", s)
		}
		return err
	})
	if err != nil {
		return err
	}
	for info, err := range q.List(ctx, workqueue.Filter{States: []string{"dead"}}) {
		if err != nil {
			return err
		}
		record(event.Event{Kind: dead, ID: fmt.Sprint(info.ID)})
	}
	return nil
}
