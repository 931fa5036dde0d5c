package otelclatter_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/attribute"
	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"github.com/clatter-go/clatter/consensus/observe"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/otelclatter"
	"github.com/clatter-go/clatter/workqueue"
)

// rig is a cluster whose nodes report to one in-memory exporter and one reader.
type rig struct {
	*nodetest.Cluster
	t        *testing.T
	tracer   trace.Tracer
	exporter *tracetest.InMemoryExporter
	reader   *sdkmetric.ManualReader
}

func newRig(t *testing.T, nodes int, opts ...otelclatter.Option) *rig {
	r := &rig{t: t, exporter: tracetest.NewInMemoryExporter(), reader: sdkmetric.NewManualReader()}
	tracers := sdktrace.NewTracerProvider(sdktrace.WithSyncer(r.exporter))
	r.tracer = tracers.Tracer("test")
	hooks := otelclatter.Hooks(append(opts, otelclatter.WithTracerProvider(tracers),
		otelclatter.WithMeterProvider(sdkmetric.NewMeterProvider(sdkmetric.WithReader(r.reader))))...)
	r.Cluster = nodetest.New(t, nodes, nodetest.Configure(func(_ int, c *node.Config) { c.Hooks = []observe.Hooks{hooks} }))
	return r
}

// spans returns the ended spans of a name.
func (r *rig) spans(name string) (some []tracetest.SpanStub) {
	for _, s := range r.exporter.GetSpans() {
		if s.Name == name {
			some = append(some, s)
		}
	}
	return some
}

// await waits until n spans of a name have ended.
func (r *rig) await(name string, n int) []tracetest.SpanStub {
	r.t.Helper()
	for end := time.Now().Add(5 * time.Minute); len(r.spans(name)) < n && time.Now().Before(end); {
		time.Sleep(100 * time.Millisecond)
	}
	require.Len(r.t, r.spans(name), n, name)
	return r.spans(name)
}

func (r *rig) queue(i int, cfg workqueue.Config) *workqueue.Queue[time.Duration] {
	q, err := workqueue.Open[time.Duration](r.Node(i), "jobs", cfg)
	require.NoError(r.t, err)
	return q
}

// handle runs one worker on node i until the test ends. The context of Handle has a span, which must
// not become the parent of any task.
func (r *rig) handle(i int, cfg workqueue.Config, h workqueue.Handler[time.Duration]) {
	q := r.queue(i, cfg)
	ctx, span := r.tracer.Start(r.t.Context(), "main")
	var wg sync.WaitGroup
	wg.Go(func() { _ = q.Handle(ctx, h, workqueue.Workers{N: 1}) }) // a test may stop the node
	r.t.Cleanup(func() { wg.Wait(); span.End() })
}

// sleeper is a handler that takes as long as its payload says.
func sleeper(_ context.Context, task *workqueue.Task[time.Duration]) error {
	time.Sleep(task.Payload)
	return nil
}

func (r *rig) metric(name string) metricdata.Aggregation {
	var all metricdata.ResourceMetrics
	require.NoError(r.t, r.reader.Collect(r.t.Context(), &all))
	for _, scope := range all.ScopeMetrics {
		for _, m := range scope.Metrics {
			if m.Name == name {
				return m.Data
			}
		}
	}
	return nil
}

// counts returns the values of a counter, or the counts of a histogram, by their labels.
func (r *rig) counts(name string) map[string]int {
	all := map[string]int{}
	switch data := r.metric(name).(type) {
	case metricdata.Sum[int64]:
		for _, p := range data.DataPoints {
			all[p.Attributes.Encoded(attribute.DefaultEncoder())] = int(p.Value)
		}
	case metricdata.Histogram[float64]:
		for _, p := range data.DataPoints {
			all[p.Attributes.Encoded(attribute.DefaultEncoder())] = int(p.Count)
		}
	}
	return all
}

func attr(s tracetest.SpanStub, key attribute.Key) attribute.Value {
	set := attribute.NewSet(s.Attributes...)
	v, _ := set.Value(key)
	return v
}

func requireChild(t *testing.T, parent trace.SpanContext, child tracetest.SpanStub) {
	t.Helper()
	require.Equal(t, parent.TraceID(), child.SpanContext.TraceID(), child.Name)
	require.Equal(t, parent.SpanID(), child.Parent.SpanID(), child.Name)
}

func requireLink(t *testing.T, to, from tracetest.SpanStub) {
	t.Helper()
	require.Len(t, from.Links, 1, from.Name)
	require.Equal(t, to.SpanContext.SpanID(), from.Links[0].SpanContext.SpanID(), from.Name)
}
