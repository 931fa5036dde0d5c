package main

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/workqueue/shard"
)

func TestShardsAreListedAndSteered(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c := newCluster(t, 1)
	n := c.node(t)
	g, err := shard.Open(n, "tenants", shard.Config{Count: 3, TTL: time.Minute})
	require.NoError(t, err)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	done := make(chan error, 1)
	go func() {
		done <- g.Run(ctx, func(ctx context.Context, _ *shard.Shard) error { <-ctx.Done(); return nil })
	}()
	eventually(t, "the shards run", func() bool { s, _ := g.Status(ctx); return s.States[shard.Running] == 3 })

	require.Regexp(t, `tenants +3 +1 +3`, c.ok(t, "shards"))
	require.NotContains(t, c.ok(t, "locks"), "tenants")
	c.fails(t, exitNotFound, "shards", "move", "tenants", "1", "nobody")
	c.ok(t, "shards", "pin", "tenants", "1", n.Name())
	c.ok(t, "shards", "drain", "tenants", n.Name())
	c.agents[0].await(t, "drain shards")
	c.ok(t, "shards", "resize", "tenants", "4", "--yes")
	var s shard.Status
	c.json(t, &s, "shards", "show", "tenants", "--after=0", "--limit=1")
	require.Equal(t, 4, s.Count)
	require.Equal(t, "drained", s.Nodes[0].State)
	require.Equal(t, n.Name(), s.Shards[0].Pin)
	c.fails(t, exitConflict, "shards", "delete", "tenants", "--yes")
	stop()
	require.NoError(t, <-done)
}
