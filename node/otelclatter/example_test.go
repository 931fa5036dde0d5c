package otelclatter_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/observe"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/otelclatter"
)

func ExampleHooks() {
	ctx := context.Background()
	exporter := tracetest.NewInMemoryExporter()
	provider := sdktrace.NewTracerProvider(sdktrace.WithSyncer(exporter))

	n, err := node.Start(ctx, node.Config{
		Hooks:  []observe.Hooks{otelclatter.Hooks(otelclatter.WithTracerProvider(provider))},
		Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		log.Fatal(err)
	}
	if err := n.Mutex("report").Do(ctx, func(context.Context, *lock.Hold) error { return nil }); err != nil {
		log.Fatal(err)
	}
	if err := n.Close(); err != nil {
		log.Fatal(err)
	}
	for _, span := range exporter.GetSpans() {
		if !span.Parent.IsValid() {
			fmt.Println(span.Name)
		}
	}
	// Output:
	// lock wait
	// lock hold
}
