package nodetest_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/workqueue"
)

func TestATaskWhoseAssignmentWasMissedKeepsItsTurn(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newLoadedCluster(t, 3)
		leader := c.Index(c.WaitLeader(t.Context()))
		worker, err := workqueue.Open[string](c.Node(3), "q", workqueue.Config{})
		require.NoError(t, err)
		producer, err := workqueue.Open[string](c.Node(leader), "q", workqueue.Config{})
		require.NoError(t, err)
		first := make(chan string, 1)
		go func() {
			defer close(first)
			if r, err := worker.Reserve(t.Context(), time.Minute); err == nil {
				first <- r.Payload
			}
		}()
		time.Sleep(time.Second)

		c.OneWay(leader, 3)
		_, err = producer.Submit(t.Context(), "urgent", workqueue.Priority(9))
		require.NoError(t, err)
		_, err = producer.Submit(t.Context(), "ordinary")
		require.NoError(t, err)
		c.Crash(leader)
		require.Equal(t, "urgent", <-first)
	})
}

func TestAMissedAssignmentCostsItsFairKeyOneRound(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newLoadedCluster(t, 3)
		leader := c.Index(c.WaitLeader(t.Context()))
		worker, err := workqueue.Open[string](c.Node(3), "q", workqueue.Config{})
		require.NoError(t, err)
		producer, err := workqueue.Open[string](c.Node(leader), "q", workqueue.Config{})
		require.NoError(t, err)
		for _, tenant := range []string{"big", "big", "big", "small"} {
			_, err := producer.Submit(t.Context(), tenant, workqueue.FairKey(tenant))
			require.NoError(t, err)
		}
		var order []string
		runNext := func() {
			r, err := worker.Reserve(t.Context(), time.Minute)
			require.NoError(t, err)
			require.Equal(t, 1, r.Attempt)
			require.NoError(t, r.Ack(t.Context()))
			order = append(order, r.Payload)
		}

		runNext()
		c.OneWay(leader, 3)
		time.AfterFunc(100*time.Millisecond, func() { c.Crash(leader) })
		for range 3 {
			runNext()
		}
		require.Equal(t, []string{"big", "big", "small", "big"}, order)
	})
}
