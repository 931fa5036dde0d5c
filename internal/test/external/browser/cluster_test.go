package browser

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/ui"
)

// hostile is a name that does harm if a page treats it as markup or as part of a URL.
const hostile = `<script>alert(1)</script><img src=x> "'&#?%41+`

var quiet = slog.New(slog.DiscardHandler)

// startCluster starts nodes n0, n1, ... on loopback. Leases and ReplaceAfter outlast the test.
func startCluster(t *testing.T, size int) []*node.Node {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var nodes []*node.Node
	var seeds []string
	for i := range size {
		n, err := node.Start(ctx, node.Config{
			Name: fmt.Sprint("n", i), Join: seeds, Expect: size, Logger: quiet,
			SessionTTL: 10 * time.Minute, ReplaceAfter: time.Hour, Labels: map[string]string{"rack": "<script>"},
		})
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, n.Close()) })
		nodes, seeds = append(nodes, n), append(seeds, n.Addr())
	}
	for _, n := range nodes {
		require.NoError(t, n.Ready(ctx))
	}
	return nodes
}

const mount = "/admin/cluster/"

// serve serves the dashboard below mount, and returns its URL.
func serve(t *testing.T, n *node.Node, cfg ui.Config) string {
	cfg.Logger, cfg.LoopbackOnly = quiet, true
	mux := http.NewServeMux()
	mux.Handle(mount, ui.Handler(n, cfg))
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.URL + mount
}

// background runs f until the test ends. Its error is that of the end.
func background(t *testing.T, f func(context.Context) error) {
	var wg sync.WaitGroup
	wg.Go(func() { _ = f(t.Context()) })
	t.Cleanup(wg.Wait)
}

func eventually(t *testing.T, condition func() bool) {
	t.Helper()
	require.Eventually(t, condition, patience, 10*time.Millisecond)
}
