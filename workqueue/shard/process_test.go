package shard_test

import (
	"context"
	"crypto/rand"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue/shard"
)

func TestAServiceUnderNodeRunGetsForwardedRequestsAndStopsWithACheckpoint(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	cfg := node.Config{Name: "router", Listen: "127.0.0.1:0", Expect: 1, Secret: rand.Text(), SessionTTL: time.Minute, Logger: slog.New(slog.DiscardHandler)}
	router, err := node.Start(t.Context(), cfg)
	require.NoError(t, err)
	defer func() { _ = router.Close() }()
	key := func(r *http.Request) string { return r.URL.Path }
	mux := http.NewServeMux()
	server := httptest.NewServer(mux)
	defer server.Close()

	cfg.Name, cfg.Expect, cfg.NonVoter, cfg.Join = "worker", 0, true, []string{router.Addr()}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	events := make(chan error, 2) // the start of the shard, and the result of node.Run
	go func() {
		events <- node.Run(ctx, cfg, func(ctx context.Context, n *node.Node) error {
			g, err := shard.Open(n, "g", shard.Config{Count: 1, Addr: server.URL})
			if err != nil {
				return err
			}
			mux.Handle("/", g.Handler(key, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.Host+r.RequestURI) })))
			return g.Run(ctx, func(ctx context.Context, s *shard.Shard) error {
				events <- nil
				<-ctx.Done()
				return s.Checkpoint(context.WithoutCancel(ctx), []byte("last"))
			})
		})
	}()
	require.NoError(t, <-events)

	g, err := shard.Open(router, "g", shard.Config{})
	require.NoError(t, err)
	w := httptest.NewRecorder()
	g.Handler(key, http.NotFoundHandler()).ServeHTTP(w, httptest.NewRequest("GET", "/a%2Fb?q=1", nil))
	require.Equal(t, "example.com/a%2Fb?q=1", w.Body.String())
	stop()
	require.NoError(t, <-events)
	e, err := router.KV(shard.Prefix).Get(t.Context(), "g/checkpoint/0")
	require.NoError(t, err)
	require.Equal(t, "last", string(e.Value))
}
