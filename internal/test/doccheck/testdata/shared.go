// This file is compiled into the package of each page that has tests in this directory.
package page

import (
	"bytes"
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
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
