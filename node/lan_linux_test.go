package node_test

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/netns"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
)

func TestMoreNodesThanExpectFormOneClusterByMulticast(t *testing.T) {
	testsize.Large(t)
	netns.Run(t, func(t *testing.T) {
		for _, dir := range []string{"", t.TempDir()} {
			requireOneClusterOnLAN(t, 7, dir)
		}
	})
}

func requireOneClusterOnLAN(t *testing.T, size int, dir string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	nodes, errs := make([]*node.Node, size), make([]error, size)
	var wg sync.WaitGroup
	for i := range nodes {
		cfg := node.Config{
			Name: fmt.Sprint("n", i), Listen: "0.0.0.0:0", Join: []string{"lan://"}, Expect: 3, InMemory: dir == "",
			Secret: "the secret of this network" + dir, Logger: slog.New(slog.DiscardHandler),
		}
		if dir != "" {
			cfg.Dir = filepath.Join(dir, cfg.Name)
		}
		wg.Go(func() { nodes[i], errs[i] = node.Start(ctx, cfg) })
	}
	wg.Wait()
	for i, n := range nodes {
		require.NoError(t, errs[i])
		defer func() { require.NoError(t, n.Close()) }()
	}
	for i, n := range nodes {
		count, err := n.Counter("nodes").Add(ctx, 1)
		require.NoError(t, err)
		require.EqualValues(t, i+1, count)
	}
}
