package browser

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue/shard"
)

func shards(t *testing.T, b *tab, nodes []*node.Node) {
	for _, n := range nodes[:2] {
		g, err := shard.Open(n, "tenants", shard.Config{Named: true, TTL: 10 * time.Minute})
		require.NoError(t, err)
		require.NoError(t, g.Add(t.Context(), "acme", "<img>"))
		go func() {
			_ = g.Run(t.Context(), func(ctx context.Context, _ *shard.Shard) error { <-ctx.Done(); return nil })
		}()
	}
	b.open("shards")
	b.see("tbody tr", "2 running")
	b.inspected("shards")
	b.click("td a", "tenants")
	b.actOnRow("acme", "shard.pin")
	b.see("tbody tr", "pinned to")
	b.actOnRow("n1", "shards.drain")
	b.confirm("")
	b.see("tbody tr", "n1drained0")
	b.inspected("shardgroup")
}
