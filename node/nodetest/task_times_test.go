package nodetest_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func TestALostQuorumMovesNoTimeOfATask(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		q, err := workqueue.Open[string](c.Node(0), "reminders", workqueue.Config{})
		require.NoError(t, err)
		due := time.Now().Add(90 * time.Second)
		ids, errs := make([]workqueue.TaskID, 4), make([]error, 4)
		ids[0], errs[0] = q.Submit(t.Context(), "before", workqueue.At(due))

		c.Partition([]int{0}, []int{1}, []int{2})
		time.Sleep(15 * time.Second) // no node takes itself for the leader any more
		var wg sync.WaitGroup
		wg.Go(func() { ids[1], errs[1] = q.Submit(t.Context(), "during", workqueue.At(due)) })
		wg.Go(func() {
			_, errs[2] = c.Node(0).KV("").Txn(t.Context(), func(tx *kv.Tx) error {
				_, err := q.Submit(t.Context(), "in a transaction", workqueue.At(due), workqueue.InTx(tx, &ids[2]))
				return err
			})
		})
		wg.Go(func() {
			ids[3], errs[3] = q.Submit(t.Context(), "late", workqueue.Deadline(time.Now().Add(10*time.Second)))
		})
		time.Sleep(20 * time.Second)
		c.Heal()
		wg.Wait()
		require.Equal(t, make([]error, 4), errs)

		started := make(chan time.Time, len(ids))
		go func() {
			_ = q.Handle(t.Context(), func(context.Context, *workqueue.Task[string]) error { started <- time.Now(); return nil }, workqueue.Workers{N: 4})
		}()
		for i, want := range []string{"done", "done", "done", "dead"} {
			r, err := q.Wait(t.Context(), ids[i])
			require.NoError(t, err)
			require.Equal(t, want, r.State)
		}
		for range 3 {
			require.WithinRange(t, <-started, due, due.Add(5*time.Second))
		}
	})
}
