package nodetest_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func TestDeathsThatNoWorkerDecidesAreLoggedAndCounted(t *testing.T) {
	t.Parallel()
	for _, mode := range []workqueue.Mode{workqueue.Durable, workqueue.Volatile} {
		synctest.Test(t, func(t *testing.T) {
			n, log := loggedNode(t)
			q := leaveQueue(t, n, "jobs", workqueue.Config{Mode: mode})
			for _, after := range []time.Duration{time.Second, 3 * time.Second, 4 * time.Second, 5 * time.Second} {
				_, err := q.Submit(t.Context(), "", workqueue.ExpireAfter(after))
				require.NoError(t, err)
			}
			time.Sleep(15 * time.Second)
			require.Equal(t, 2, log.Count("a task is dead"))
			require.Equal(t, 1, log.Count("cause=deadline others=2"))
		})
	}
}

func TestLeaveReportsTheTasksThatAHungBatchHasDeclaredDone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, h := nodetest.New(t, 3), newHanger(t)
		defer h.release()
		q, leaver := leaveQueue(t, c.Node(0), "jobs", workqueue.Config{}), leaveQueue(t, c.Node(2), "jobs", workqueue.Config{})
		ids := submitTen(t, q)
		ended := make(chan error, 1)
		go func() {
			ended <- leaver.HandleBatch(context.Background(), func(_ context.Context, tasks []*workqueue.BatchTask[string]) error {
				for _, task := range tasks[:9] {
					task.SetOutcome(nil)
				}
				return h.run()
			}, workqueue.Batch{Size: 10, Wait: time.Minute}, workqueue.Workers{})
		}()
		time.Sleep(2 * time.Second)
		_ = c.Node(2).Leave(leaveBudget(t, 5*time.Second)) // it may report the handler
		requireDone(t, q, ids[:9])
		h.release()
		require.ErrorIs(t, <-ended, consensus.ErrClosed)
	})
}

func TestAMemberThatWouldDeadlockItsGroupIsInvalid(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q := leaveQueue(t, nodetest.Single(t), "jobs", workqueue.Config{})
		g, err := q.OpenGroup(t.Context(), "")
		require.NoError(t, err)
		_, err = q.Submit(t.Context(), "", workqueue.OrderKey("k"), workqueue.After(g.ID))
		require.NoError(t, err)
		_, err = q.Submit(t.Context(), "", workqueue.OrderKey("k"), workqueue.InGroup(g))
		require.ErrorIs(t, err, consensus.ErrInvalid)
		require.ErrorContains(t, err, "waits for its group "+string(g.ID))
	})
}
