// Package numbertest lets a test count tokens and IDs from the start of its cluster.
package numbertest

import (
	"bytes"
	"context"
	"sync"
	"testing"
	"time"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/seam/primitive"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// Base returns the number above which the cluster has issued tokens and IDs since its start or last restore.
// The first token of each name is one higher. It changes nothing in the cluster.
func Base(t testing.TB, n *node.Node) lock.Token {
	t.Helper()
	res, err := primitive.Keeper(n).Unobserved.Query(context.WithoutCancel(t.Context()), &command.Query{Kind: command.QueryEnds, Name: "any"})
	var page command.EndList
	if err == nil {
		err = command.Decode(res.Body, &page)
	}
	if err != nil {
		t.Fatalf("read the base of the numbers: %v", err)
	}
	return lock.Token(page.Base)
}

// Twins returns two clusters of one that issue the same numbers. It needs fake time.
func Twins(t testing.TB) (one, two *node.Node) {
	t.Helper()
	one, two = nodetest.Single(t), nodetest.Single(t)
	var backup bytes.Buffer
	if err := one.Admin().Snapshot(t.Context(), &backup); err != nil {
		t.Fatal(err)
	}

	// Both restore it at the same moment, and so continue from the same clock.
	time.Sleep(time.Minute)
	var restores sync.WaitGroup
	for _, n := range []*node.Node{one, two} {
		restores.Go(func() {
			if err := n.Admin().Restore(t.Context(), bytes.NewReader(backup.Bytes())); err != nil {
				t.Error(err)
			}
		})
	}
	restores.Wait()
	time.Sleep(time.Minute)
	return one, two
}
