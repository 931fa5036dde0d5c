package nodetest_test

import (
	"bytes"
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// issued has a token, an ID, a session's ID and a revision.
type issued [4]uint64

func issue(t *testing.T, n *node.Node) issued {
	t.Helper()
	h, err := n.Mutex("m").Lock(t.Context())
	require.NoError(t, err)
	require.NoError(t, h.Unlock(t.Context()))
	id, err := n.Counter("ids").Next(t.Context())
	require.NoError(t, err)
	s, err := n.Session(t.Context(), time.Minute)
	require.NoError(t, err)
	require.NoError(t, s.Close(t.Context()))
	rev, err := n.KV("").Put(t.Context(), "k", nil)
	require.NoError(t, err)
	return issued{uint64(h.Token()), id, uint64(s.ID()), uint64(rev)}
}

func TestNumbersHaveRealSizeAndFitAFloat(t *testing.T) {
	t.Parallel()
	for _, year := range []int{2000, 2027, 2130} {
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Until(time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC)))
			n := nodetest.Single(t)
			var last issued
			for range 3 {
				now := issue(t, n)
				for i, number := range now {
					require.Greater(t, number, max(last[i], 1e14))
					require.Less(t, number, uint64(1<<53))
				}
				var backup bytes.Buffer
				require.NoError(t, n.Admin().Snapshot(t.Context(), &backup))
				last = issue(t, n)
				require.NoError(t, n.Admin().Restore(t.Context(), &backup))
				time.Sleep(time.Minute)
			}
		})
	}
}

func TestCounterDoesNotOutrunTheClockOfASuccessor(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		first := nodetest.Single(t).Counter("ids")
		began := time.Now()
		var last uint64
		for range 2_000_000 {
			var err error
			if last, err = first.Next(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		require.LessOrEqual(t, last, uint64(time.Now().UnixMicro()))
		require.LessOrEqual(t, time.Since(began), 2100*time.Millisecond)

		next, err := nodetest.Single(t).Counter("ids").Next(t.Context())
		require.NoError(t, err)
		require.Greater(t, next, last)
	})
}

func TestFenceNamesTheStepAfterAClusterWithLargeTokens(t *testing.T) {
	t.Parallel()
	fence, nothing := lock.NewMemoryFence(), func(context.Context) error { return nil }
	require.NoError(t, fence.Run(t.Context(), "r", 78060074010007035, nothing))
	err := fence.Run(t.Context(), "r", 1799573337104210, nothing)
	require.ErrorIs(t, err, lock.ErrStaleToken)
	require.ErrorContains(t, err, "restore a backup of that cluster")
	require.NotContains(t, fence.Run(t.Context(), "r", 78060074010007034, nothing).Error(), "backup")
}
