package otelclatter_test

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/codes"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/observe"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/otelclatter"
)

func TestTheSpanOfARefusedCallHasNoKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		spans := tracetest.NewSpanRecorder()
		provider := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans))
		c := nodetest.New(t, 2, nodetest.Configure(func(i int, c *node.Config) {
			c.Hooks = []observe.Hooks{otelclatter.Hooks(otelclatter.WithTracerProvider(provider))}
			c.Authorize = node.Policy{{Nodes: []string{"n0"}, Vote: true}, {Nodes: []string{"n1"}, Write: []string{"own/"}}}
			if c.FoundAlone, c.Expect = true, 1; i > 0 {
				c.Expect, c.NonVoter = 0, true
			}
		}))
		ctx, _ := provider.Tracer("test").Start(t.Context(), "request")
		_, err := c.Node(1).KV("").Put(ctx, "users/ada@example.com", nil)
		require.ErrorIs(t, err, consensus.ErrDenied)

		refused := spans.Ended()[len(spans.Ended())-1].Status()
		require.Equal(t, codes.Error, refused.Code)
		require.NotContains(t, refused.Description, "ada")
	})
}
