package ui

import (
	"log/slog"
	"net/http"
	"strconv"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/internal/version"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue"
)

func submitWithFairKeys(t *testing.T, n *node.Node, keys ...string) {
	t.Helper()
	q, err := workqueue.Open[int](n, "mail", workqueue.Config{})
	require.NoError(t, err)
	for _, key := range keys {
		_, err = q.Submit(t.Context(), 1, workqueue.FairKey(key))
		require.NoError(t, err)
	}
}

func TestAQueuesPageHasItsLargestKeys(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		keys := []string{"large", "large"}
		for i := range 100 {
			keys = append(keys, strconv.Itoa(i))
		}
		submitWithFairKeys(t, n, keys...)

		c := newClient(t, n, Config{Authorize: AllowAll})
		require.Equal(t, http.StatusBadRequest, c.post("fairkey.pause", `{"name":"mail"}`).Code)
		require.Equal(t, http.StatusNotFound, c.post("fairkey.pause", `{"name":"mial","id":"large"}`).Code)
		require.Equal(t, http.StatusOK, c.post("fairkey.pause", `{"name":"mail","id":"large"}`).Code)

		list := read[queueView](c, "queue?name=mail").FairKeys
		require.Equal(t, 101, list.Total)
		require.Len(t, list.Keys, 100)
		require.Equal(t, inspect.FairKey{Key: "large", Unstarted: 2, Paused: true}, list.Keys[0])
	})
}

func TestAQueuesPageWorksBeforeTheClusterCountsKeys(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		start := func(level int, cfg node.Config) *node.Node {
			cfg.Logger = slog.New(slog.DiscardHandler)
			n, err := node.Start(seam.With(t.Context(), seam.Env{Listen: network.Listen, BuildLevel: level}), cfg)
			require.NoError(t, err)
			t.Cleanup(func() { _ = n.Close() })
			require.NoError(t, n.Ready(t.Context()))
			return n
		}
		older := start(version.KeyLimits-1, node.Config{Name: "older", Listen: "127.0.0.1:44000", Expect: 1})
		newer := start(version.Newest, node.Config{Name: "newer", Listen: "127.0.0.1:44001", Join: []string{older.Addr()}, NonVoter: true})
		submitWithFairKeys(t, older, "acme")

		c := newClient(t, newer, Config{Authorize: AllowAll})
		page := read[queueView](c, "queue?name=mail")
		require.Equal(t, 1, page.Ready)
		require.Zero(t, page.FairKeys)
		require.Contains(t, c.post("fairkey.pause", `{"name":"mail","id":"acme"}`).Body.String(), "version 9 is required")
	})
}
