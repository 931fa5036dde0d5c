package workqueue_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// BenchmarkThreeBusyQueues works off three backlogs with twelve workers on one node without a directory.
func BenchmarkThreeBusyQueues(b *testing.B) {
	for _, length := range []time.Duration{0, time.Millisecond} {
		b.Run(fmt.Sprint(length, "/unpooled"), func(b *testing.B) { workOffBacklogs(b, length, workqueue.Workers{N: 4}) })
		b.Run(fmt.Sprint(length, "/pooled"), func(b *testing.B) { workOffBacklogs(b, length, workqueue.Workers{Pool: workqueue.NewPool(12)}) })
	}
}

func workOffBacklogs(b *testing.B, length time.Duration, w workqueue.Workers) {
	n, err := node.Start(b.Context(), node.Config{Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)})
	require.NoError(b, err)
	defer func() { assert.NoError(b, n.Close()) }()
	var queues []*workqueue.Queue[int]
	each := b.N/3 + 1
	for i := range 3 {
		q, err := workqueue.Open[int](n, fmt.Sprint("q", i), workqueue.Config{})
		require.NoError(b, err)
		for left := each; left > 0; left -= 1000 {
			_, err := q.SubmitSlice(b.Context(), make([]int, min(left, 1000)))
			require.NoError(b, err)
		}
		queues = append(queues, q)
	}
	ctx, stop := context.WithCancel(b.Context())
	defer stop()
	var done atomic.Int64
	handler := func(context.Context, *workqueue.Task[int]) error {
		if length > 0 {
			<-time.After(length)
		}
		if done.Add(1) == int64(3*each) {
			stop()
		}
		return nil
	}
	b.ResetTimer()
	var calls sync.WaitGroup
	for _, q := range queues {
		calls.Go(func() { assert.NoError(b, q.Handle(ctx, handler, w)) })
	}
	calls.Wait()
	b.StopTimer()
	b.ReportMetric(float64(3*each)/b.Elapsed().Seconds(), "tasks/s")
}
