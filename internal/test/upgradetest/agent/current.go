//go:build upgrade && !release1

package main

import (
	"context"
	"time"

	"github.com/clatter-go/clatter/internal/version"
	"github.com/clatter-go/clatter/node"
)

const newestVersion = version.Newest

func setFinalizeAfter(cfg *node.Config, wait time.Duration) { cfg.FinalizeAfter = wait }

func finalize(ctx context.Context, n *node.Node) error { return n.Admin().Finalize(ctx) }

func crashOnceFinalized(n *node.Node) {
	for range time.Tick(time.Millisecond) {
		if s, err := n.Status(context.Background()); err == nil && s.ClusterVersion == newestVersion {
			crash()
		}
	}
}
