package otelclatter_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/clatter-go/clatter/consensus/observe"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/otelclatter"
	"github.com/clatter-go/clatter/workqueue"
)

// BenchmarkTracing measures durable tasks from submit to handler on three nodes with loopback
// sockets and disks, without hooks and with 1 % of the traces sampled.
func BenchmarkTracing(b *testing.B) {
	provider := sdktrace.NewTracerProvider(
		sdktrace.WithSampler(sdktrace.ParentBased(sdktrace.TraceIDRatioBased(0.01))), sdktrace.WithBatcher(tracetest.NewNoopExporter()))
	defer func() { require.NoError(b, provider.Shutdown(context.Background())) }()
	sampled := []observe.Hooks{otelclatter.Hooks(otelclatter.WithTracerProvider(provider))}
	for _, batch := range []int{1, 100} {
		b.Run(fmt.Sprintf("batch=%d/tracing=none", batch), func(b *testing.B) { runTasks(b, nil, batch) })
		b.Run(fmt.Sprintf("batch=%d/tracing=1pct", batch), func(b *testing.B) { runTasks(b, sampled, batch) })
	}
}

func startQueues(b *testing.B, hooks []observe.Hooks) (queues []*workqueue.Queue[[]byte]) {
	var nodes []*node.Node
	var seeds []string
	for range 3 {
		n, err := node.Start(b.Context(), node.Config{
			Dir: b.TempDir(), Join: seeds, Expect: 3, SessionTTL: time.Minute, Hooks: hooks, Logger: slog.New(slog.DiscardHandler),
		})
		require.NoError(b, err)
		b.Cleanup(func() { require.NoError(b, n.Close()) })
		nodes, seeds = append(nodes, n), append(seeds, n.Addr())
	}
	for _, n := range nodes {
		require.NoError(b, n.Ready(b.Context()))
		q, err := workqueue.Open[[]byte](n, "bench", workqueue.Config{})
		require.NoError(b, err)
		queues = append(queues, q)
	}
	return queues
}

func runTasks(b *testing.B, hooks []observe.Hooks, batch int) {
	queues := startQueues(b, hooks)
	ctx, cancel := context.WithCancel(b.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	var submitted, handled atomic.Int64
	handler := func(context.Context, *workqueue.Task[[]byte]) error {
		if handled.Add(1) == int64(b.N) {
			cancel()
		}
		return nil
	}
	for _, q := range queues {
		wg.Go(func() {
			if err := q.Handle(ctx, handler, workqueue.Workers{N: 64}); err != nil {
				b.Error(err)
			}
		})
	}
	payload := make([]byte, 100)
	b.ReportAllocs()
	b.ResetTimer()
	for caller := range 64 {
		wg.Go(func() {
			for {
				n := min(batch, b.N+batch-int(submitted.Add(int64(batch))))
				if n <= 0 {
					return
				}
				_, err := queues[caller%len(queues)].SubmitAll(b.Context(), func(yield func([]byte, []workqueue.TaskOption) bool) {
					for i := 0; i < n && yield(payload, nil); i++ {
					}
				})
				if err != nil {
					b.Error(err)
					cancel()
					return
				}
			}
		})
	}
	<-ctx.Done()
	b.StopTimer()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "op/s")
}
