package nodetest_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func statsOfQueue(t *testing.T, q *workqueue.Queue[string]) workqueue.Stats {
	t.Helper()
	s, err := q.Stats(t.Context())
	require.NoError(t, err)
	return s
}

func TestADrainExpiresOnlyTheTasksThatHadNotStarted(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, cfg workqueue.Config) {
		n := nodetest.Single(t)
		q := leaveQueue(t, n, "jobs", cfg)
		submit(t, q, 2, workqueue.ExpireAfter(2*time.Second))
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		block := func(ctx context.Context, _ *workqueue.Task[string]) error { <-ctx.Done(); return ctx.Err() }
		require.NoError(t, q.Handle(ctx, block, workqueue.Workers{N: 1, Drain: 3 * time.Second}))
		time.Sleep(time.Second)
		handle(t, n, cfg, workqueue.Workers{N: 1}, succeed)
		time.Sleep(time.Second)
		s := statsOfQueue(t, q)
		require.Equal(t, []int{1, 1}, []int{s.Done, s.Dead})
	})
}

func TestExpiredVolatileTasksDoNotDisplaceAFailure(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fail := func(context.Context, *workqueue.Task[string]) error { return workqueue.Dead(nil) }
		q := handle(t, nodetest.Single(t), workqueue.Config{Mode: workqueue.Volatile}, workqueue.Workers{N: 1}, fail)
		failed := submit(t, q, 1)[0]
		for range 101 {
			submit(t, q, 1000, workqueue.Delay(time.Hour), workqueue.Deadline(time.Now().Add(time.Millisecond)))
			time.Sleep(2 * time.Millisecond)
		}
		require.NoError(t, errorOf(q.Info(t.Context(), failed)))
	})
}

func TestLeaveDoesNotExpireTheTaskOfAHandlerThatIgnoresIt(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for _, cfg := range []workqueue.Config{{}, {Concurrency: 1}} { // handed back, and left to its lease
		synctest.Test(t, func(t *testing.T) {
			c := nodetest.New(t, 3)
			handle(t, c.Node(0), cfg, workqueue.Workers{N: 1}, func(context.Context, *workqueue.Task[string]) error { <-t.Context().Done(); return nil })
			id := submit(t, leaveQueue(t, c.Node(1), "jobs", cfg), 1, workqueue.ExpireAfter(time.Second))[0]
			time.Sleep(2 * time.Second)
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			require.ErrorContains(t, c.Node(0).Leave(ctx), "still running")
			r, err := handle(t, c.Node(1), cfg, workqueue.Workers{N: 1}, succeed).Wait(t.Context(), id)
			require.NoError(t, err)
			require.Equal(t, "done", r.State, r.Err)
		})
	}
}

func TestTheLatestSettingsOutlastAPartitionOfEitherProcess(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		q := handle(t, c.Node(0), workqueue.Config{Concurrency: 50}, workqueue.Workers{N: 1}, succeed)
		time.Sleep(time.Second)
		submit(t, leaveQueue(t, c.Node(1), "jobs", workqueue.Config{Concurrency: 2}), 1)
		for cut := range 2 {
			c.Isolate(cut)
			time.Sleep(30 * time.Second)
			c.Heal()
			time.Sleep(30 * time.Second)
			require.Equal(t, 2, statsOfQueue(t, q).Settings.Concurrency, "node %d was cut off", cut)
		}
	})
}

func TestOverridesApplyAtOnceUntilTheyAreReset(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, cfg := nodetest.Single(t), workqueue.Config{Concurrency: 4}
		q := leaveQueue(t, n, "jobs", cfg)
		running := func(o workqueue.Overrides) int {
			require.NoError(t, q.Override(t.Context(), o))
			time.Sleep(time.Second)
			return statsOfQueue(t, q).Running
		}
		running(workqueue.Overrides{Rate: workqueue.Rate{Starts: 1, Per: time.Hour}})
		submit(t, q, 8)
		handle(t, n, cfg, workqueue.Workers{N: 8}, func(context.Context, *workqueue.Task[string]) error { <-t.Context().Done(); return nil })
		require.Equal(t, 1, running(workqueue.Overrides{Concurrency: 2}))
		require.Equal(t, 2, running(workqueue.Overrides{Rate: workqueue.Rate{Starts: workqueue.Unlimited}}))
		require.NoError(t, q.ResetOverrides(t.Context()))
		require.Zero(t, statsOfQueue(t, q).Overrides)
		require.Equal(t, 4, statsOfQueue(t, q).Running)
		require.Equal(t, 8, running(workqueue.Overrides{Concurrency: workqueue.Unlimited}))
		require.ErrorContains(t, q.Override(t.Context(), workqueue.Overrides{}), "is empty")
		require.ErrorContains(t, q.Override(t.Context(), workqueue.Overrides{Concurrency: -1}), "is negative")
	})
}
