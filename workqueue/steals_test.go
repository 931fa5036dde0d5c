package workqueue

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/workqueue/internal/steal"
)

func TestStealsHasARowForEachNodeAndMarksTheSilent(t *testing.T) {
	bubble(t, 4, func(t *testing.T, w *world, nodes []*node) {
		runs := newRuns()
		qs, stop := serve(t, nodes[:3], Config{Mode: Volatile}, 2, func(n string) Handler[load] { return runs.handler(n, 10*time.Millisecond) })
		defer stop()
		for _, q := range qs[:2] {
			for _, id := range submitAll(t, q, 100) {
				_, err := q.Wait(t.Context(), id)
				require.NoError(t, err)
			}
		}
		w.set(func() { nodes[3].peer.down = true })
		began := time.Now()
		rows, err := qs[2].Steals(t.Context())
		require.NoError(t, err)
		require.LessOrEqual(t, time.Since(began), steal.RequestTimeout)
		require.Len(t, rows, 4)
		for i, r := range rows {
			require.Equal(t, nodes[i].peer.name, r.From)
			require.Equal(t, i == 3, r.Err != nil)
			require.Len(t, r.By, []int{2, 2, 0, 0}[i])
			for _, by := range r.By {
				require.Positive(t, by.Taken)
			}
		}
		require.NoError(t, nodes[2].Close())
		_, err = qs[2].Steals(t.Context())
		require.ErrorIs(t, err, consensus.ErrClosed)
	})
}
