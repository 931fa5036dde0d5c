package ui

import (
	"net/http"
	"strconv"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/node/nodetest"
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
