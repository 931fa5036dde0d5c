package workqueue

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// dailyRate allows n starts, and no further one while a test runs.
func dailyRate(n int) Rate { return Rate{Starts: 1, Per: 24 * time.Hour, Burst: n} }

func TestAFailedBatchUsesOneStartForEachAttemptAndFewClaims(t *testing.T) {
	testsize.Medium(t)
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		const n = 30
		cfg := Config{MaxAttempts: 2, Rate: dailyRate(3 * n), Backoff: func(int, error) time.Duration { return 0 }}
		sizes := make(chan int, 4*n)
		q, stop := serveBatches(t, nodes[0], cfg, Batch{Size: n}, Workers{}, func(_ context.Context, all []*BatchTask[load]) error {
			sizes <- len(all)
			if pass(time.Second); all[0].Attempt == 1 {
				return errors.New("unavailable")
			}
			return nil
		})
		defer stop()
		submitAll(t, q, n)
		pass(2 * n * time.Second)
		require.Equal(t, n, statsOf(t, q).Done)
		var claims uint64
		w.set(func() {
			for _, s := range w.sessions {
				claims += s.assigned
			}
		})
		require.LessOrEqual(t, claims, uint64(4*n))
		for range n + 1 {
			<-sizes
		}
		submitAll(t, q, n+1)
		pass(5 * time.Second)
		require.Len(t, sizes, 1, "the rate is used up")
		require.Equal(t, n, <-sizes, "batches are full again")
	})
}

func TestAnUndecodableTaskUsesNoStart(t *testing.T) {
	bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
		cfg := Config{Rate: dailyRate(3)}
		handleAs[oldPayout](t, nodes[0], cfg, 1, 0)
		q, ids := submitPayouts(t, nodes[1], cfg, 3)
		pass(time.Second)
		handleAs[newPayout](t, nodes[1], cfg, 1, 0)
		requireDoneAtFirstAttempt(t, q, time.Second, ids...)
	})
}

func TestAReservationThatIsHandedBackHasUsedItsStart(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		q, _ := submitPayouts(t, nodes[0], Config{Rate: dailyRate(1)}, 1)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		r, err := q.Reserve(ctx, time.Minute)
		require.NoError(t, err)
		require.NoError(t, r.Nack(ctx, nil))
		_, err = q.Reserve(ctx, time.Minute)
		require.ErrorIs(t, err, context.DeadlineExceeded)
	})
}
