package barrier_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/barrier"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestADeletedNameCanBeUsedWithAnotherNumber(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, ctx := nodetest.Single(t), t.Context()
		require.NoError(t, n.Latch("l", 1).CountDown(ctx))
		require.ErrorContains(t, n.Latch("l", 2).CountDown(ctx), "create it with 1, use another name, or call Delete")
		require.NoError(t, n.Latch("l", 2).Delete(ctx))
		require.NoError(t, n.Latch("l", 2).CountDown(ctx))
		short, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		require.ErrorIs(t, n.Latch("l", 2).Wait(short), context.DeadlineExceeded)
		require.NoError(t, n.Latch("l", 2).Delete(ctx))

		for _, parties := range []int{1, 3, 2} {
			b, results := n.Barrier("b", parties), make(chan error)
			all := func(do func() error) {
				for range parties {
					go func() { results <- do() }()
				}
				for range parties {
					require.NoError(t, <-results)
				}
			}
			all(func() error { _, err := b.Enter(ctx); return err })
			require.ErrorIs(t, b.Delete(ctx), barrier.ErrInUse)
			all(func() error { return b.Leave(ctx, 1) })
			all(func() error { return b.Delete(ctx) })
		}
		for e, err := range n.KV("").Scan(ctx, "") {
			require.Fail(t, "a key remains", "%q, %v", e.Key, err)
		}
	})
}
