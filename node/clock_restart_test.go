package node_test

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/node"
)

func TestARestartDoesNotBlameTheLeaderForACorrectedClock(t *testing.T) {
	var log logtest.Buffer
	dir := t.TempDir()
	put := func(ctx context.Context, n *node.Node) error {
		_, err := n.KV("").Put(ctx, "k", nil)
		return err
	}

	for _, ahead := range []time.Duration{time.Hour, 0} { // every bubble starts at the same time
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(ahead)
			ctx, cfg := onMemnet(t)
			cfg.Dir, cfg.Logger = dir, slog.New(slog.NewTextHandler(&log, nil))
			require.NoError(t, node.RunUntil(ctx, nil, cfg, []runFunc{put}))
		})
	}

	require.NotContains(t, log.String(), "is ahead of this node's")
	require.Contains(t, log.String(), "wall clock went back")
}
