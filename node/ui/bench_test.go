package ui

import (
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// BenchmarkPages reads each page of a node that has 100 000 held locks and a million ready tasks.
func BenchmarkPages(b *testing.B) {
	const locks, tasks, callers = 100_000, 1_000_000, 100
	n := nodetest.New(b, 1, nodetest.Configure(func(_ int, c *node.Config) { c.SessionTTL = time.Hour })).Node(0)
	ctx := b.Context()
	var wg sync.WaitGroup
	for caller := range callers {
		wg.Go(func() {
			for i := caller; i < locks; i += callers {
				if _, err := n.Mutex(fmt.Sprintf("lock/%06d", i)).Lock(ctx); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	q, err := workqueue.Open[int](n, "q", workqueue.Config{})
	require.NoError(b, err)
	var ids []workqueue.TaskID
	for len(ids) < tasks {
		batch, err := q.SubmitAll(ctx, func(yield func(int, []workqueue.TaskOption) bool) {
			for i := 0; i < 10_000 && yield(i, nil); i++ {
			}
		})
		require.NoError(b, err)
		ids = append(ids, batch...)
	}

	c := newClient(b, n, Config{Authorize: AllowAll})
	require.Equal(b, locks, read[locksView](c, "locks").Total)
	require.Equal(b, tasks, read[queueView](c, "queue?name=q").Ready)
	for _, page := range [][2]string{
		{"overview", "overview"},
		{"locks", "locks"},
		{"locks-late-page", "locks?after=lock/099000"},
		{"queues", "queues"},
		{"queue", "queue?name=q"},
		{"tasks", "tasks?queue=q"},
		{"tasks-late-page", "tasks?queue=q&after=" + string(ids[tasks-1000])},
		{"task", "task?queue=q&id=" + string(ids[tasks/2])},
		{"search-by-id", "tasks?queue=q&text=" + string(ids[tasks-1])},
		{"search-without-match", "tasks?queue=q&text=nobody"},
	} {
		b.Run(page[0], func(b *testing.B) {
			size := 0
			for b.Loop() {
				w := c.get(page[1])
				require.Equal(b, http.StatusOK, w.Code)
				size = w.Body.Len()
			}
			b.ReportMetric(float64(size), "bytes/page")
		})
	}
	b.Run("sample", func(b *testing.B) {
		for b.Loop() {
			c.recorder.sample(ctx, false)
		}
	})
}
