package lock_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
)

// The cluster clock stands still without a quorum, so the cluster still has the sessions that have
// expired for their owner, and would accept a release.
func TestCleaningUpAfterALossDoesNotSkipTheLockDelay(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const delay = 30 * time.Second
		c, ctx := cluster(t, 3), t.Context()
		n := c.Node(0)
		take := func(name string, opts ...lock.Option) *lock.Hold {
			h, err := n.RWMutex(name).Lock(ctx, append(opts, lock.WithLockDelay(delay))...)
			require.NoError(t, err)
			return h
		}
		closed, err := n.Session(ctx, ttl)
		require.NoError(t, err)
		last := take("closed", lock.WithSession(closed))
		resumable, err := n.Session(ctx, ttl)
		require.NoError(t, err)
		require.NoError(t, take("retaken", lock.Retain(time.Minute)).Unlock(ctx))
		read, err := n.RWMutex("downgraded").Downgrade(ctx, take("downgraded"))
		require.NoError(t, err)
		revoked := take("revoked", lock.AsyncUnlock())
		cleanups := map[string]func(context.Context) error{
			"plain":      take("plain").Unlock,
			"own":        take("own", lock.WithTTL(ttl)).Unlock,
			"async":      take("async", lock.AsyncUnlock()).Unlock,
			"retaken":    take("retaken", lock.Retain(time.Minute)).Unlock,
			"resumable":  take("resumable", lock.WithSession(resumable)).Unlock,
			"downgraded": read.Unlock,
			"revoked":    revoked.Unlock,
			"closed":     closed.Close,
		}
		require.NoError(t, n.Mutex("revoked").Revoke(ctx, 0, "stuck"))
		<-revoked.Context().Done()

		c.Partition([]int{0}, []int{1}, []int{2})
		time.Sleep(ttl)
		require.False(t, last.Valid() || read.Valid())
		lost := time.Now()
		var wg sync.WaitGroup
		for name, cleanUp := range cleanups {
			wg.Go(func() {
				assert.NoError(t, cleanUp(ctx), name)
				_, err := c.Node(1).Mutex(name).Lock(ctx)
				assert.NoError(t, err, name)
				assert.GreaterOrEqual(t, time.Since(lost), delay, name)
			})
		}
		c.Heal()
		wg.Wait()
	})
}
