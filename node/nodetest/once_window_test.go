package nodetest_test

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func TestRefusedOnceKeysShowEverywhereUntilTheWindowIsShortened(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log notes
		ctx, n := t.Context(), nodetest.New(t, 1, nodetest.Configure(func(_ int, c *node.Config) {
			c.MemoryBytes, c.Logger = 64<<20, slog.New(slog.NewTextHandler(&log, nil))
		})).Node(0)
		swap := func(id int) error { // its result is the old value
			return errorOf(n.KV("").Swap(ctx, "k", make([]byte, 512<<10), kv.OnceKey(fmt.Sprint(id))))
		}
		var refusal error
		for id := 0; refusal == nil; id++ {
			require.Less(t, id, 100)
			refusal = swap(id)
			time.Sleep(2 * time.Second)
		}
		require.ErrorIs(t, refusal, consensus.ErrOverloaded)
		require.ErrorContains(t, refusal, `"once_key_seconds"`)
		require.NoError(t, swap(0), "a repeat")

		q, err := workqueue.Open[int](n, "q", workqueue.Config{})
		require.NoError(t, err)
		require.ErrorContains(t, errorOf(q.Submit(ctx, 1, workqueue.OnceKey("task"))), `"once_key_seconds"`)
		require.NoError(t, errorOf(q.Submit(ctx, 1)))

		require.Contains(t, log.String(), "calls with a OnceKey or a request ID are refused")
		require.Contains(t, diagnosed(t, n), "error limit: Calls with a new OnceKey")
		metrics, err := n.Metrics(ctx)
		require.NoError(t, err)
		full := metrics[slices.IndexFunc(metrics, func(m node.Metric) bool { return m.Name == "clatter_limit_full" })]
		require.Contains(t, full.Samples, node.Sample{Labels: []string{"once_key_seconds", "false"}, Value: 1})

		require.ErrorIs(t, n.Admin().SetLimit(ctx, node.LimitOnceKeySeconds, 3601), consensus.ErrInvalid)
		require.NoError(t, n.Admin().SetLimit(ctx, node.LimitOnceKeySeconds, 60))
		time.Sleep(5 * time.Second)
		require.NoError(t, swap(-1))
		require.NotContains(t, diagnosed(t, n), "OnceKey")
	})
}
