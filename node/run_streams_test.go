package node_test

import (
	"context"
	"fmt"
	"iter"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/seam"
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
