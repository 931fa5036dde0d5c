package lock_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
)

func TestATryOfSeveralLocksThatAwaitsARecallBlocksNoFreeLock(t *testing.T) {
	withPair(t, func(t *testing.T, ctx context.Context, p pair) {
		x := p.must(p.a.Mutex("x").Lock(ctx, retain))
		var wg sync.WaitGroup
		defer wg.Wait()
		wg.Go(func() {
			_, err := p.b.LockAll(ctx, []string{"x", "y", "z"}, lock.NoWait())
			assert.ErrorIs(t, err, lock.ErrLocked)
		})
		<-time.After(4 * oneCall)
		p.must(p.a.Mutex("y").Lock(x.Context()))
		p.must(p.a.Mutex("z").TryLock(ctx))
	})
}

func TestATryOfSeveralLocksGetsThoseThatAreRetainedAndIdle(t *testing.T) {
	withPair(t, func(t *testing.T, ctx context.Context, p pair) {
		p.use(p.a, "x", retain)
		p.use(p.a, "z", retain)
		_, err := p.b.LockAll(ctx, []string{"x", "y", "z"}, lock.NoWait())
		require.NoError(t, err)
	})
}
