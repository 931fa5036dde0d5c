package browser

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/ui"
	"github.com/clatter-go/clatter/workqueue/shard"
)

func TestTheCountOfLocksExplainsThoseOfShards(t *testing.T) {
	t.Parallel()
	n := startCluster(t, 1)[0]
	_, err := n.Mutex("invoice/42").Lock(t.Context())
	require.NoError(t, err)
	g, err := shard.Open(n, "tenants", shard.Config{Named: true, TTL: 10 * time.Minute})
	require.NoError(t, err)
	require.NoError(t, g.Add(t.Context(), "acme", "initech"))
	background(t, func(ctx context.Context) error {
		return g.Run(ctx, func(ctx context.Context, _ *shard.Shard) error { <-ctx.Done(); return nil })
	})

	b := newTab(t, serve(t, n, ui.Config{}))
	b.open("locks")
	b.see(".note", "1 in use, by name, and 2 for shards")
	b.inspected("locks-of-shards")
	b.click(".note a", "for shards")
	b.see("tbody", "clatter.shard/tenants/acme")
}
