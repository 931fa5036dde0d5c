package main

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/clatter-go/clatter/node"
)

// errReplaced reports that another cluster has taken the place of the one that the command has joined.
var errReplaced = errors.New("another cluster of the same name has replaced this one")

const (
	replacedCheck = time.Second

	// replacedAfter is how many checks in a row must find another cluster, so that an election is not taken for a
	// replacement.
	replacedAfter = 5
)

// untilReplaced calls do with a context that ends if the node's cluster is replaced, and then returns errReplaced.
// A node never moves to another cluster, so do would wait for ever.
func untilReplaced(ctx context.Context, n *node.Node, do func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		awaitReplacement(ctx, n)
		cancel(errReplaced)
	})

	err := do(ctx)
	replaced := errors.Is(context.Cause(ctx), errReplaced) || errors.Is(err, node.ErrSuperseded)
	cancel(nil)
	watcher.Wait()

	if replaced {
		return errReplaced
	}
	return err
}

// awaitReplacement returns when ctx ends, or when another cluster answers in place of the node's own.
func awaitReplacement(ctx context.Context, n *node.Node) {
	for found := 0; found < replacedAfter; {
		select {
		case <-ctx.Done():
			return
		case <-n.Done(): // it closes itself if the old cluster had no data directories
			return
		case <-time.After(replacedCheck):
		}

		found++
		if !seesOnlyAnotherCluster(ctx, n) {
			found = 0
		}
	}
}

func seesOnlyAnotherCluster(ctx context.Context, n *node.Node) bool {
	if status, err := n.Status(ctx); err != nil || status.Leader != "" {
		return false
	}

	// Without a leader the report fails, but still has what the node itself knows.
	ctx, cancel := context.WithTimeout(ctx, replacedCheck)
	defer cancel()
	report, _ := n.Admin().Report(ctx)
	return report.OtherClusterNodes > 0
}

// rejoin replaces the command's node with one that joins the cluster which now answers.
func (a *app) rejoin(ctx context.Context) (*node.Node, error) {
	_ = a.node.Close() // it has no cluster to leave
	a.node = nil
	return a.join(ctx)
}
