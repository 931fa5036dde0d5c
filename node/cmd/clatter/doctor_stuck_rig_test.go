package main

import (
	"context"
	"errors"
	"fmt"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/doctor"
	"github.com/clatter-go/clatter/workqueue"
)

const (
	stuckLine = "the cluster is stuck"
	bulkBytes = 60_000
)

type (
	bulkQueue = workqueue.Queue[[]byte]
	bulkTask  = workqueue.Task[[]byte]
)

// tightCluster has the lowest memory_bytes. Keys take most of it, so that it fills quickly.
type tightCluster struct {
	*platform
	first *pod
}

func (p *platform) tightCluster(voters int) tightCluster {
	c := tightCluster{p, p.ready(p.deploy(voters, node.Config{Pace: node.WAN})...)[0]}
	for i := range 38 {
		_, err := c.first.KV("ballast/").Put(p.Context(), fmt.Sprint(i), make([]byte, 1<<20))
		require.NoError(p, err)
	}
	require.NoError(p, c.first.Admin().SetLimit(p.Context(), node.LimitMemoryBytes, 64<<20))
	return c
}

func (c tightCluster) queue(name string, cfg workqueue.Config) *bulkQueue {
	q, err := workqueue.Open[[]byte](c.first.Node, name, cfg)
	require.NoError(c, err)
	return q
}

func (c tightCluster) handle(q *bulkQueue, h workqueue.Handler[[]byte]) {
	go func() { _ = q.Handle(c.Context(), h, workqueue.Workers{N: 1}) }() // it ends with its node
}

// accepted returns the context of a task that runs until the end of the test.
func (c tightCluster) accepted() context.Context {
	q := c.queue("parent", workqueue.Config{})
	require.NoError(c, submitBytes(c.Context(), q, 0))
	r, err := q.Reserve(c.Context(), 24*time.Hour)
	require.NoError(c, err)
	return r.Context()
}

// fill calls add until it is refused, and returns the number of calls that were accepted.
func (c tightCluster) fill(add func(i int) error) int {
	for i := 0; ; i++ {
		err := add(i)
		if errors.Is(err, workqueue.ErrFull) || errors.Is(err, consensus.ErrOverloaded) {
			return i
		}
		require.NoError(c, err)
	}
}

func (c tightCluster) fillQueue(ctx context.Context, q *bulkQueue) int {
	return c.fill(func(int) error { return submitBytes(ctx, q, bulkBytes) })
}

// awaitStuck returns the finding after nine minutes, which leaves one for the alert.
func (c tightCluster) awaitStuck() doctor.Finding {
	c.Helper()
	time.Sleep(9 * time.Minute)
	synctest.Wait()

	f := c.finding(c.first, "memory_stuck")
	require.Contains(c, c.first.log.String(), stuckLine)
	require.Positive(c, c.gauge(c.first, "clatter_memory_stuck_bytes"))
	return f
}

func (c tightCluster) requireDrains(q *bulkQueue, tasks int) {
	c.Helper()
	time.Sleep(2 * time.Minute)
	synctest.Wait()

	stats, err := q.Stats(c.Context())
	require.NoError(c, err)
	require.Equal(c, tasks, stats.Succeeded)

	require.Contains(c, c.first.log.String(), "the cluster is no longer stuck")
	require.NotContains(c, c.run("doctor", "--addr", c.first.cfg.Listen).stdout, "stuck")
}

func submitBytes(ctx context.Context, q *bulkQueue, size int) error {
	_, err := q.Submit(ctx, make([]byte, size))
	return err
}

// failSlowly spaces out refused attempts, each of which sends its data through the log.
func failSlowly(err error) error {
	if err != nil {
		time.Sleep(10 * time.Second)
	}
	return err
}

func taking(d time.Duration) workqueue.Handler[[]byte] {
	return func(ctx context.Context, _ *bulkTask) error {
		select {
		case <-time.After(d):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
