package node_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/service"
	"github.com/clatter-go/clatter/workqueue"
)

func endOf[T any](stream iter.Seq2[T, error]) error {
	for _, err := range stream {
		if err != nil {
			return err
		}
	}
	return nil
}

func TestRunDropsTheDeadlineOfAStreamOnlyIfItWasInTouch(t *testing.T) {
	streams := map[string]runFunc{
		`watch "a"`: func(ctx context.Context, n *node.Node) error { return endOf(n.KV("").Watch(ctx, "a")) },
		`watch "b"`: func(ctx context.Context, n *node.Node) error { return endOf(n.KV("").WatchKey(ctx, "b", kv.Resync())) },
		"observe":   func(ctx context.Context, n *node.Node) error { return endOf(n.Election("e").Observe(ctx)) },
		"watch service": func(ctx context.Context, n *node.Node) error {
			return endOf(service.Open(n, service.Config{}).Watch(ctx, "orders"))
		},
		"reserve": func(ctx context.Context, n *node.Node) error {
			q, err := workqueue.Open[int](n, "q", workqueue.Config{})
			if err == nil {
				_, err = q.Reserve(ctx, time.Minute)
			}
			return err
		},
	}
	withMembers(t, 1, nil, func(t *testing.T, r *clientRig) {
		r.cfg.ClientOnly, r.cfg.NonVoter, r.cfg.Expect, r.cfg.Dir, r.cfg.Name = false, true, 0, "", ""
		run := func(fns ...runFunc) error {
			return node.RunUntil(seam.With(r.within(10*time.Second), r.env), nil, r.cfg, fns)
		}
		var all []runFunc
		for _, fn := range streams {
			all = append(all, fn)
		}
		require.NoError(t, run(all...))

		latch := func(ctx context.Context, n *node.Node) error { return n.Latch("l", 1).Wait(ctx) }
		require.ErrorIs(t, run(latch), context.DeadlineExceeded, "a wait that is built on a watch")

		flush := func(ctx context.Context, n *node.Node) error {
			return fmt.Errorf("%w; flush: %w", all[0](ctx, n), latch(ctx, n))
		}
		require.ErrorContains(t, run(flush), "flush")

		time.AfterFunc(2*time.Second, func() { r.Isolate(0) })
		err := run(all...)
		for name := range streams {
			require.ErrorContains(t, err, name)
		}
	})
}

func TestRunLogsTheErrorThatItDropsAtItsDeadline(t *testing.T) {
	watch := func(ctx context.Context, n *node.Node) error {
		return fmt.Errorf("not migrated: %w", endOf(n.KV("").WatchKey(ctx, "k")))
	}
	joined := func(fn runFunc, other error) runFunc {
		return func(ctx context.Context, n *node.Node) error { return errors.Join(fn(ctx, n), other) }
	}
	work := func(ctx context.Context, n *node.Node) error {
		q, err := workqueue.Open[int](n, "q", workqueue.Config{})
		if err != nil {
			return err
		}
		return q.Handle(ctx, func(context.Context, *workqueue.Task[int]) error { return nil }, workqueue.Workers{N: 1})
	}

	for name, c := range map[string]struct {
		fn               runFunc
		cancelled, fails bool
		warnings         int
	}{
		"a watch":           {fn: watch, warnings: 1},
		"a joined watch":    {fn: joined(watch, http.ErrServerClosed), warnings: 1},
		"a cancelled watch": {fn: watch, cancelled: true},
		"a returned error":  {fn: joined(watch, errors.New("flush")), fails: true},
		"a plain stop":      {fn: joined(untilStopped, http.ErrServerClosed)},
		"a worker":          {fn: work},
	} {
		synctest.Test(t, func(t *testing.T) {
			var log logtest.Buffer
			ctx, cfg := onMemnet(t)
			cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
			ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
			defer cancel()
			if c.cancelled {
				time.AfterFunc(2*time.Second, cancel)
			}

			err := node.RunUntil(ctx, nil, cfg, []runFunc{c.fn})
			require.Equal(t, c.fails, err != nil, "%s: %v", name, err)
			require.Equal(t, c.warnings, log.Count("Run ignores"), name)
			require.Equal(t, c.warnings, log.Count(`function=1 err="not migrated`), name)
		})
	}
}
