// Package numbertest lets a test count tokens and IDs from the start of its cluster.
package numbertest

import (
	"context"
	"sync"
	"testing"

	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/seam/hidden"
	"github.com/clatter-go/clatter/node"
)

// Base returns the number above which the cluster has issued tokens and IDs since its start or last restore.
// The first token of each name is one higher. It changes nothing in the cluster.
func Base(t testing.TB, n *node.Node) lock.Token {
	t.Helper()
	res, err := hidden.Of(n).Client.Query(context.WithoutCancel(t.Context()), &command.Query{Kind: command.QueryEnds, Name: "any"})
	var page command.EndList
	if err == nil {
		err = command.Decode(res.Body, &page)
	}
	if err != nil {
		t.Fatalf("read the base of the numbers: %v", err)
	}
	return lock.Token(page.Base)
}

// Twins starts two clusters of one at the same moment of fake time, so that they issue the same numbers.
func Twins(t testing.TB) (one, two *node.Node) {
	t.Helper()
	var started sync.WaitGroup
	started.Go(func() { one = nodetest.Single(t) })
	two = nodetest.Single(t)
	started.Wait()
	return one, two
}
