package nodetest_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// The task is reserved for a minute, and its worker takes 100 s to stop.
func TestCancelledReservationKeepsOnlySlot(t *testing.T) {
	t.Parallel()
	ordered, fair := workqueue.OrderKey("k"), workqueue.FairKey("k")
	for name, test := range map[string]struct {
		cfg     workqueue.Config
		key     workqueue.TaskOption
		extends bool
		freed   time.Duration
	}{
		"OrderKey":          {workqueue.Config{}, ordered, true, 100 * time.Second},
		"Concurrency":       {workqueue.Config{Concurrency: 1}, fair, true, 100 * time.Second},
		"ConcurrencyPerKey": {workqueue.Config{ConcurrencyPerKey: 1}, fair, true, 100 * time.Second},
		"forgotten":         {workqueue.Config{}, ordered, false, time.Minute},
		"larger limit":      {workqueue.Config{Concurrency: 2}, fair, true, 10 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := openNumbers(t, nodetest.Single(t), test.cfg)
				for range 3 {
					submitNumber(t, q, test.key)
				}
				var r *workqueue.Reservation[int]
				for range max(test.cfg.Concurrency, 1) {
					var err error
					r, err = q.Reserve(t.Context(), time.Minute)
					require.NoError(t, err)
				}
				require.NoError(t, q.Cancel(t.Context(), r.ID, ""))
				cancelled := time.Now()
				started := make(chan time.Duration, 1)
				go func() {
					_, _ = q.Reserve(t.Context(), time.Hour)
					started <- time.Since(cancelled)
				}()

				time.Sleep(50 * time.Second)
				if test.extends {
					require.ErrorIs(t, r.Extend(time.Minute), workqueue.ErrCancelled)
				}
				time.Sleep(50 * time.Second)
				require.ErrorIs(t, r.Nack(t.Context(), nil), workqueue.ErrCancelled)

				require.InDelta(t, test.freed.Seconds(), (<-started).Seconds(), 1)
			})
		})
	}
}

func TestInterruptedReservationKeepsOrderKeyUntilItsNodeHasLeft(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		leaving, staying := openNumbers(t, c.Node(1), workqueue.Config{}), openNumbers(t, c.Node(2), workqueue.Config{})
		submitNumber(t, leaving, workqueue.OrderKey("k"))
		r, err := leaving.Reserve(t.Context(), time.Hour)
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		left := make(chan error)
		go func() { left <- c.Node(1).Leave(ctx) }()

		<-r.Context().Done()
		soon, stop := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer stop()
		_, err = staying.Reserve(soon, time.Hour)
		require.ErrorIs(t, err, context.DeadlineExceeded)

		require.ErrorContains(t, <-left, "still running")
		_, err = staying.Reserve(t.Context(), time.Hour)
		require.NoError(t, err)
	})
}

func TestNewStartsThreeNonVotersBesideThreeVoters(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 6, nodetest.Configure(func(i int, c *node.Config) { c.NonVoter = i >= 3 }))
		_, err := c.Node(5).KV("").Put(t.Context(), "k", nil)
		require.NoError(t, err)
	})
}
