//go:build linux

package main

import (
	"context"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/internal/test/external/soak/event"
	"github.com/clatter-go/clatter/workqueue"
)

func startSchedule(ctx context.Context, w *worker) error {
	const name, interval = "ticks", 3 * time.Second
	q, err := workqueue.Open[int64](w.node, name, workqueue.Config{Retention: time.Minute})
	if err != nil {
		return err
	}
	tickNumber := func(tick time.Time) int64 { return tick.UnixNano() / int64(interval) }
	w.serve(ctx, "the schedule", func() error {
		err := until(ctx, func() error { return q.Cron(ctx, name, workqueue.Every(interval), tickNumber, workqueue.RunAll) })
		if err != nil {
			return err
		}
		return q.Handle(ctx, func(_ context.Context, t *workqueue.Task[int64]) error {
			record(event.Event{Kind: event.Tick, ID: fmt.Sprint(t.ID), N: t.Payload})
			return nil
		}, workqueue.Workers{N: 1})
	})
	w.finals = append(w.finals, func(ctx context.Context) error {
		if err := q.RemoveCron(ctx, name); err != nil {
			return err
		}
		return drain(ctx, q, event.TickDead)
	})
	return nil
}
