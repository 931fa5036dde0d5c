package inspect

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func found(t *testing.T, in *Inspector, s Search) (ids []workqueue.TaskID) {
	t.Helper()
	page, err := in.Tasks(t.Context(), "app/mail", s)
	require.NoError(t, err)
	for _, task := range page.Tasks {
		ids = append(ids, workqueue.TaskID(task.ID))
	}
	return ids
}

func submitEach(t *testing.T, q *workqueue.Queue[mail], options ...workqueue.TaskOption) (ids []workqueue.TaskID) {
	t.Helper()
	for _, option := range options {
		id, err := q.Submit(t.Context(), mail{}, option)
		require.NoError(t, err)
		ids = append(ids, id)
	}
	return ids
}

func TestAReaderOfAPrefixFindsATaskByItsFreedUniqueKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 2, nodetest.Configure(func(_ int, c *node.Config) {
			c.Expect, c.FoundAlone = 1, true
			c.Authorize = node.Policy{{Nodes: []string{"n0"}, Vote: true}, {Nodes: []string{"n1"}, Read: []string{"app/"}}}
		}))
		q := open(t, c.Node(0), "app/mail", workqueue.Config{})
		ids := submitEach(t, q, workqueue.Unique("k", 0), workqueue.OrderKey("k"), workqueue.Unique("other", 0))
		r, err := q.Reserve(t.Context(), time.Minute)
		require.NoError(t, err)
		require.NoError(t, r.Nack(t.Context(), workqueue.Dead(errors.New("gone"))))

		in := New(c.Node(1))
		require.Equal(t, ids[:2], found(t, in, Search{Key: "k"}))
		require.Equal(t, ids[1:2], found(t, in, Search{OrderKey: "k"}))
	})
}

func TestACancelledTaskIsNotPurgeableWhileItsHandlerRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		q, in := open(t, n, "app/mail", workqueue.Config{}), New(n)
		ids := submitEach(t, q, workqueue.OrderKey("k"), workqueue.Delay(time.Hour))
		var worker sync.WaitGroup
		t.Cleanup(worker.Wait)
		worker.Go(func() {
			_ = q.Handle(t.Context(), func(context.Context, *workqueue.Task[mail]) error {
				<-t.Context().Done()
				return nil
			}, workqueue.Workers{N: 1})
		})
		time.Sleep(time.Second)
		_, err := q.CancelAll(t.Context(), workqueue.Filter{IDs: ids}, "")
		require.NoError(t, err)

		cancelled := []string{"cancelled"}
		require.Equal(t, ids, found(t, in, Search{States: cancelled}))
		require.Equal(t, ids[1:], found(t, in, Search{States: cancelled, Purgeable: true}))
		purged, err := q.Purge(t.Context(), workqueue.Filter{States: cancelled})
		require.NoError(t, err)
		require.Equal(t, 1, purged)
	})
}
