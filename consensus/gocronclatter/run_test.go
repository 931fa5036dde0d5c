package gocronclatter_test

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/gocronclatter"
	"github.com/clatter-go/clatter/node"
)

// In real time, because Run listens for signals.
func TestRunReportsAnElectorThatFoundNoReadyLeader(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	cfg := node.Config{Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)}
	err := node.Run(ctx, cfg, func(ctx context.Context, n *node.Node) error {
		if _, err := n.Election("jobs").Campaign(ctx, nil); err != nil {
			return err
		}
		_, err := gocronclatter.NewElector(ctx, n, "jobs")
		return err
	})
	require.ErrorIs(t, err, context.DeadlineExceeded)
}
