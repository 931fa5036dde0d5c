//go:build procedures

package main

import (
	"context"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/workqueue"
)

func (s *service) submit(ctx context.Context, r request) (string, error) {
	queue, err := workqueue.Open[[]byte](s.node, r.name, workqueue.Config{})
	if err != nil {
		return "", err
	}

	for range r.count {
		if _, err := queue.Submit(ctx, noise(r.bytes), workqueue.Delay(r.period)); err != nil {
			return "", err
		}
	}
	return "ok", nil
}

// cron returns the action that gives a queue a schedule.
func (s *service) cron(catchUp workqueue.CatchUp) action {
	return func(ctx context.Context, r request) (string, error) {
		queue, err := workqueue.Open[[]byte](s.node, r.name, workqueue.Config{})
		if err != nil {
			return "", err
		}
		return "ok", queue.Cron(ctx, "tick", workqueue.Every(r.period), func(time.Time) []byte { return nil }, catchUp)
	}
}

// due counts the tasks whose time has come. No worker takes them.
func (s *service) due(ctx context.Context, r request) (string, error) {
	queue, err := workqueue.Open[[]byte](s.node, r.name, workqueue.Config{})
	if err != nil {
		return "", err
	}

	stats, err := queue.Stats(ctx)
	return fmt.Sprint(stats.Ready + stats.Running + stats.Retry), err
}
