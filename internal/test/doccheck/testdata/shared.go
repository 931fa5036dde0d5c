// This file is compiled into the package of each page that has tests in this directory.
package page

import (
	"bytes"
	"context"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// runStatements runs each of the page's blocks of statements on a new node.
func runStatements(t *testing.T, setUp func(*testing.T, *node.Node)) {
	require.NotEmpty(t, statements)
	for line, block := range statements {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			n := nodetest.Single(t)
			if setUp != nil {
				setUp(t, n)
			}
			require.NoError(t, block(ctx, n), "the block at line %d", line)
		})
	}
}

// A trial runs a loop from a page on node 0 of three, so that no other node can hide its end.
type trial struct {
	*nodetest.Cluster
	t      *testing.T
	cancel context.CancelFunc
	ended  chan error
}

func startLoop(t *testing.T, loop func(context.Context, *node.Node) error) *trial {
	ctx, cancel := context.WithCancel(t.Context())
	c := &trial{Cluster: nodetest.New(t, 3), t: t, cancel: cancel, ended: make(chan error, 1)}
	n := c.Node(0)
	go func() { c.ended <- loop(ctx, n) }()
	return c
}

// await fails unless the condition comes to hold, with the loop still running.
func (c *trial) await(what string, done func() bool) {
	c.t.Helper()
	for range 1200 {
		select {
		case err := <-c.ended:
			c.t.Fatalf("waiting for %s: the loop returned %v", what, err)
		case <-time.After(100 * time.Millisecond):
		}
		if done() {
			return
		}
	}
	c.t.Fatalf("waiting for %s: timed out", what)
}

// backUp takes a backup and returns the function that restores it.
func (c *trial) backUp() (restore func()) {
	var backup bytes.Buffer
	require.NoError(c.t, c.Node(1).Admin().Snapshot(c.t.Context(), &backup))
	return func() { require.NoError(c.t, c.Node(1).Admin().Restore(c.t.Context(), &backup)) }
}

// loseQuorum stops the other two voters for longer than any lease, and calls during before they return.
func (c *trial) loseQuorum(during func()) {
	c.Crash(1, 2)
	time.Sleep(time.Minute)
	during()
	c.Restart(1, 2)
}

func (c *trial) result() error {
	select {
	case err := <-c.ended:
		return err
	case <-time.After(time.Minute):
		c.t.Fatal("the loop did not return")
		return nil
	}
}

// requireStops checks each way to end a loop.
func requireStops(t *testing.T, loop func(context.Context, *node.Node) error) {
	for _, how := range []string{"cancel", "leave", "close"} {
		synctest.Test(t, func(t *testing.T) {
			c := startLoop(t, loop)
			time.Sleep(5 * time.Second)
			var want error = consensus.ErrClosed
			switch how {
			case "cancel":
				c.cancel()
				want = nil
			case "leave":
				require.NoError(t, c.Node(0).Leave(t.Context()))
			case "close":
				require.NoError(t, c.Node(0).Close())
			}
			require.ErrorIs(t, c.result(), want, how)
		})
	}
}

// nearlyFull starts a node whose keys take 70% of the lowest memory_bytes, so that few tasks fill it.
func nearlyFull(t *testing.T) *node.Node {
	n := nodetest.New(t, 1, nodetest.Configure(func(_ int, cfg *node.Config) { cfg.Pace = node.WAN })).Node(0)
	for i := range 40 {
		_, err := n.KV("ballast/").Put(t.Context(), strconv.Itoa(i), make([]byte, 1<<20))
		require.NoError(t, err)
	}
	require.NoError(t, n.Admin().SetLimit(t.Context(), node.LimitMemoryBytes, 64<<20))
	return n
}

// fill submits payloads until the cluster is full, and returns how many it has accepted.
func fill[T any](t *testing.T, q *workqueue.Queue[T], payload func(i int) T) int {
	for i := 0; ; i++ {
		if _, err := q.Submit(t.Context(), payload(i)); err != nil {
			require.ErrorIs(t, err, workqueue.ErrFull)
			require.Positive(t, i)
			return i
		}
	}
}

// handle runs workers until the test ends.
func handle[T any](t *testing.T, q *workqueue.Queue[T], workers int, h workqueue.Handler[T]) {
	ended := make(chan error, 1)
	go func() { ended <- q.Handle(t.Context(), h, workqueue.Workers{N: workers}) }()
	t.Cleanup(func() { require.NoError(t, <-ended) })
}

// awaitSucceeded waits until a number of the queue's tasks have succeeded, and returns its statistics.
func awaitSucceeded[T any](t *testing.T, q *workqueue.Queue[T], tasks int) workqueue.Stats {
	t.Helper()
	for end := time.Now().Add(20 * time.Minute); ; time.Sleep(5 * time.Second) {
		stats, err := q.Stats(t.Context())
		require.NoError(t, err)
		if stats.Succeeded >= tasks {
			return stats
		}
		require.True(t, time.Now().Before(end), "waiting for %d tasks: %+v", tasks, stats)
	}
}

// A tally counts how often each name was added.
type tally struct {
	mu     sync.Mutex
	counts map[string]int
}

func (c *tally) add(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.counts == nil {
		c.counts = map[string]int{}
	}
	c.counts[name]++
}

// requireOnceEach checks the number of names, and that none was added twice.
func (c *tally) requireOnceEach(t *testing.T, names int) {
	t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	repeats := 0
	for _, count := range c.counts {
		repeats += count - 1
	}
	require.Zero(t, repeats, "repeats")
	require.Equal(t, names, len(c.counts), "distinct names")
}

// guarded is a value that a loop and its test share.
type guarded[T any] struct {
	mu sync.Mutex
	v  T
}

func (g *guarded[T]) set(v T) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.v = v
}

func (g *guarded[T]) get() T {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.v
}
