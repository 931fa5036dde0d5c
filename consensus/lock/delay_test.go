package lock_test

import (
	"bytes"
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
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

func TestARestoreOrAnOperatorEndsASessionWithItsLockDelays(t *testing.T) {
	testsize.LargeRaced(t)
	const delay = 40 * time.Second
	for _, by := range []string{"restore", "operator"} {
		t.Run(by, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c, ctx := cluster(t, 2), t.Context()
				operator, n := c.Node(0), c.Node(1)
				var backup bytes.Buffer
				require.NoError(t, operator.Admin().Snapshot(ctx, &backup))
				take := func(name string, opts ...lock.Option) *lock.Hold {
					h, err := n.Mutex(name).Lock(ctx, opts...)
					require.NoError(t, err)
					return h
				}
				var wg sync.WaitGroup
				take("plain")
				take("never unlocked", lock.WithLockDelay(delay))
				for _, h := range []*lock.Hold{take("unlocked", lock.WithLockDelay(delay)), take("own", lock.WithLockDelay(delay), lock.WithTTL(ttl))} {
					wg.Go(func() {
						<-h.Context().Done()
						assert.NoError(t, h.Unlock(ctx))
					})
				}
				wg.Go(func() {
					_ = n.Mutex("do").Do(ctx, func(ctx context.Context, _ *lock.Hold) error {
						<-ctx.Done()
						time.Sleep(time.Second) // the session outlasts the other Unlock calls
						return nil
					}, lock.WithLockDelay(delay))
				})
				time.Sleep(time.Second)

				ended := time.Now()
				if by == "restore" {
					require.NoError(t, operator.Admin().Restore(ctx, &backup))
				} else {
					for _, name := range []string{"plain", "own"} {
						info, err := operator.Mutex(name).Info(ctx)
						require.NoError(t, err)
						require.NoError(t, operator.Admin().CloseSession(ctx, info.Holders[0].Session, "stuck"))
					}
				}
				for name, want := range map[string]time.Duration{"plain": 0, "never unlocked": delay, "unlocked": delay, "own": delay, "do": delay} {
					wg.Go(func() {
						_, err := operator.Mutex(name).Lock(ctx)
						assert.NoError(t, err, name)
						assert.WithinRange(t, time.Now(), ended.Add(want), ended.Add(want+3*time.Second), name)
					})
				}
				wg.Wait()
			})
		})
	}
}

func TestAManualRestoreIntoANewClusterKeepsLockDelaysAndFreesOtherLocks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		old, ctx := cluster(t, 1).Node(0), t.Context()
		_, err := old.Mutex("plain").Lock(ctx)
		require.NoError(t, err)
		_, err = old.Mutex("delayed").Lock(ctx, lock.WithLockDelay(time.Hour))
		require.NoError(t, err)
		var backup bytes.Buffer
		require.NoError(t, old.Admin().Snapshot(ctx, &backup))

		n := cluster(t, 1).Node(0)
		require.NoError(t, n.Admin().Restore(ctx, &backup))
		_, err = n.Mutex("plain").TryLock(ctx)
		require.NoError(t, err)
		info, err := n.Mutex("delayed").Info(ctx)
		require.NoError(t, err)
		require.Greater(t, info.Delay, time.Hour)

		require.NoError(t, n.Mutex("delayed").RevokeUnsafe(ctx, "its holder has stopped"))
		_, err = n.Mutex("delayed").TryLock(ctx)
		require.NoError(t, err)
	})
}
