package page

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func openQueues(t *testing.T, n *node.Node) {
	var err error
	deliveries, err = openDeliveries(n)
	require.NoError(t, err)
	digests, err = workqueue.Open[Digest](n, "digests", workqueue.Config{})
	require.NoError(t, err)
}

func TestStatementsSucceed(t *testing.T) { runStatements(t, openQueues) }

func TestADeadTaskHoldsItsSuccessorsUntilTheReplay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		openQueues(t, n)
		var repaired guarded[bool]
		var received guarded[string]
		post = func(_ context.Context, d Delivery) (time.Duration, error) {
			if d.Event == "2" && !repaired.get() {
				return time.Second, errors.New("429")
			}
			received.set(received.get() + d.Event)
			return 0, nil
		}
		handle(t, deliveries, 4, deliverInOrder)

		for _, event := range []string{"1", "2", "3", "4"} {
			_, err := deliveries.Submit(t.Context(), Delivery{Event: event}, workqueue.FairKey("a"), workqueue.OrderKey("a"), workqueue.MaxAttempts(2))
			require.NoError(t, err)
		}
		time.Sleep(time.Minute)
		require.Equal(t, "1", received.get())

		repaired.set(true)
		require.NoError(t, replay(t.Context(), "a"))
		awaitSucceeded(t, deliveries, 4)
		require.Equal(t, "1234", received.get())
	})
}

func TestATaskThatDiesOfPanicsIsNotOvertaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		openQueues(t, nodetest.Single(t))
		post = func(context.Context, Delivery) (time.Duration, error) { panic("a bug") }
		handle(t, deliveries, 4, deliverInOrder)

		for range 2 {
			_, err := deliveries.Submit(t.Context(), Delivery{}, workqueue.FairKey("a"), workqueue.OrderKey("a"), workqueue.MaxAttempts(2))
			require.NoError(t, err)
		}
		time.Sleep(time.Minute)
		stats, err := deliveries.KeyStats(t.Context(), "a")
		require.NoError(t, err)
		require.Equal(t, 1, stats.Dead)
		require.Equal(t, 1, stats.Unstarted)
	})
}

func TestAShutdownDuringTheLastAttemptPausesNoKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		openQueues(t, nodetest.Single(t))
		_, err := deliveries.Submit(t.Context(), Delivery{}, workqueue.FairKey("a"), workqueue.MaxAttempts(1))
		require.NoError(t, err)

		working, stop := context.WithCancel(t.Context())
		post = func(ctx context.Context, _ Delivery) (time.Duration, error) {
			stop()
			<-ctx.Done()
			return 0, ctx.Err()
		}
		require.NoError(t, deliveries.Handle(working, deliverInOrder, workqueue.Workers{N: 1}))

		time.Sleep(time.Second)
		stats, err := deliveries.KeyStats(t.Context(), "a")
		require.NoError(t, err)
		require.Equal(t, workqueue.KeyStats{Unstarted: 1}, stats)
	})
}

func TestEraseLeavesNoTaskOrScheduleAndMayBeRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		openQueues(t, n)
		_, err := deliveries.Submit(t.Context(), Delivery{}, workqueue.FairKey("a"))
		require.NoError(t, err)
		require.NoError(t, digests.PutCron(t.Context(), "a", workqueue.Every(time.Hour), Digest{}, workqueue.RunOnce, workqueue.FairKey("a")))

		for range 2 {
			require.NoError(t, erase(t.Context(), n, "a"))
		}
		stats, err := deliveries.KeyStats(t.Context(), "a")
		require.NoError(t, err)
		require.Zero(t, stats)
		schedules, err := digests.Crons(t.Context())
		require.NoError(t, err)
		require.Empty(t, schedules)
	})
}
