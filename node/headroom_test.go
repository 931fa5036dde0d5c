package node_test

import (
	"bytes"
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func TestAClusterAtManyLimitsWorksOffItsBacklogAndRestoresItsBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, ctx := nodetest.Single(t), t.Context()
		q, err := workqueue.Open[string](n, "q", workqueue.Config{MaxAttempts: 1})
		require.NoError(t, err)
		for range 20 {
			_, err = q.Submit(ctx, "first")
			require.NoError(t, err)
		}
		for _, l := range []node.Limit{
			node.LimitKeys, node.LimitKeyBytes, node.LimitHolds, node.LimitPendingBytes, node.LimitQueuePendingBytes, node.LimitUniqueKeys,
		} {
			require.NoError(t, n.Admin().SetLimit(ctx, l, 1))
		}
		require.NoError(t, n.Admin().SetLimit(ctx, node.LimitSessions, 100))
		for err == nil {
			_, err = n.Session(ctx, time.Hour)
		}
		require.ErrorIs(t, err, consensus.ErrOverloaded)

		producers := make(chan error, 20)
		working, stop := context.WithTimeout(ctx, 5*time.Second)
		defer stop()
		require.NoError(t, q.Handle(working, func(handler context.Context, task *workqueue.Task[string]) error {
			if task.Payload != "first" {
				return nil
			}
			_, _, err := once.Do(handler, n, string(task.ID), func(handler context.Context, _ lock.Token) (workqueue.TaskID, error) {
				go func() { // it can share a command with the follow-up
					_, err := q.Submit(ctx, "new")
					producers <- err
				}()
				return q.Submit(handler, "follow-up", workqueue.Unique(string(task.ID), 0))
			})
			return err
		}, workqueue.Workers{N: 20}))
		stats, err := q.Stats(ctx)
		require.NoError(t, err)
		require.EqualValues(t, 40, stats.Succeeded)
		for range 20 {
			require.ErrorIs(t, <-producers, workqueue.ErrFull)
		}

		var backup bytes.Buffer
		require.NoError(t, n.Admin().Snapshot(ctx, &backup))
		require.NoError(t, n.Admin().Restore(ctx, &backup))
	})
}

func TestAnIdleSessionAcknowledgesALargeResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		stored := func() (used int64) {
			limits, err := n.Admin().Limits(t.Context())
			require.NoError(t, err)
			for _, l := range limits {
				if l.Name == node.LimitAnswerBytes {
					used = l.Used
				}
			}
			return used
		}
		_, err := n.KV("").Put(t.Context(), "k", make([]byte, 10_000))
		require.NoError(t, err)
		_, err = n.KV("").Swap(t.Context(), "k", nil)
		require.NoError(t, err)
		require.Greater(t, stored(), int64(10_000))
		<-time.After(10 * time.Second)
		require.Less(t, stored(), int64(200))
	})
}

func TestADeletedLatchIsCountedDownAgainWithTheSameOnceKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		latch := nodetest.Single(t).Latch("import/2027-01", 2)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for _, shards := range [][]string{{"a", "b", "late"}, {"a", "late"}} {
			for _, shard := range shards {
				require.NoError(t, latch.CountDown(ctx, kv.OnceKey(shard)))
			}
			require.NoError(t, latch.Wait(ctx))
			require.NoError(t, latch.Delete(ctx))
		}
	})
}

func TestANodeWithoutASessionCanMakeRoomWhenSessionsAreFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 2)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		require.NoError(t, c.Node(0).Admin().SetLimit(ctx, node.LimitSessions, 100))
		leaked, err := c.Node(0).Session(ctx, time.Hour)
		for err == nil {
			_, err = c.Node(0).Session(ctx, time.Hour)
		}
		require.ErrorIs(t, err, consensus.ErrOverloaded)

		operator := c.Node(1).Admin()
		require.NoError(t, operator.CloseSession(ctx, leaked.ID(), "leaked"))
		require.NoError(t, operator.SetLimit(ctx, node.LimitSessions, 1000))
	})
}
