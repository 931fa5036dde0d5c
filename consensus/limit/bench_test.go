package limit_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/node/nodetest"
)

// BenchmarkAllow is one decision: of tokens that the node has leased, and by the cluster.
func BenchmarkAllow(b *testing.B) {
	for _, mode := range modes {
		b.Run(mode.String(), func(b *testing.B) {
			l := nodetest.Single(b).Limiter("api", limit.Limit{Rate: 1e9, Mode: mode})
			b.ReportAllocs()
			for b.Loop() {
				r, err := l.Allow(b.Context(), "customer 4711", 1)
				require.True(b, r.OK && err == nil)
			}
		})
	}
}
