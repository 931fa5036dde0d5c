package lock_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
)

// More than a session can have revoked at one time (4096).
func TestHoldsThatAreTakenAwayAndNeverUnlockedAreForgotten(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		for i := range 5000 {
			_, err := n.Mutex(fmt.Sprint(i)).Lock(t.Context(), lock.WithMaxHold(time.Second))
			require.NoError(t, err)
		}
		time.Sleep(time.Minute)
		h, err := n.Mutex("m").Lock(t.Context(), lock.WithMaxHold(time.Second))
		require.NoError(t, err)
		time.Sleep(2 * time.Second)
		require.ErrorIs(t, context.Cause(h.Context()), lock.ErrRevoked)
		h, err = n.Mutex("m").Lock(t.Context())
		require.NoError(t, err)
		require.NoError(t, n.Mutex("m").Revoke(t.Context(), 0, "mine"))
		<-h.Context().Done()
		require.ErrorContains(t, context.Cause(h.Context()), "mine")
	})
}

// They were made for the hold alone, and nobody would ever end them.
func TestSessionsOfHoldsThatAreTakenAwayAndNeverUnlockedEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		for i := range 3 {
			_, err := n.Mutex(fmt.Sprint(i)).Lock(t.Context(), lock.WithTTL(5*time.Second), lock.WithMaxHold(time.Second))
			require.NoError(t, err)
		}
		h, err := n.Mutex("unsafe").Lock(t.Context(), lock.WithTTL(5*time.Second))
		require.NoError(t, err)
		require.NoError(t, n.Mutex("unsafe").RevokeUnsafe(t.Context(), "now"))
		_ = h.Verify(t.Context())
		time.Sleep(time.Minute)
		open := 0
		for s, err := range n.Admin().Sessions(t.Context()) {
			require.NoError(t, err)
			if s.TTL == 5*time.Second {
				open++
			}
		}
		require.Zero(t, open)
	})
}

func TestWhoWasAskedForALockBeforeADowngradeKnowsItAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := nodetest.Single(t).RWMutex("m")
		write, err := m.Lock(t.Context())
		require.NoError(t, err)
		require.NoError(t, m.Revoke(t.Context(), time.Minute, "maintenance"))
		<-write.RevokeRequested()
		read, err := m.Downgrade(t.Context(), write)
		require.NoError(t, err)
		time.Sleep(time.Second)
		select {
		case <-read.RevokeRequested():
		default:
			t.Fatal("it is to let go within a minute and does not know")
		}
		<-read.Context().Done()
		require.ErrorContains(t, context.Cause(read.Context()), "maintenance")
	})
}

// A revocation leaves the session alive, which says nothing then.
func TestDoSaysThatItsFunctionWasNotAloneAfterARevocation(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := cluster(t, 3)
		m := c.Node(0).Mutex("m")
		for name, revoke := range map[string]func() error{
			"in order": func() error { return m.Revoke(t.Context(), 0, "maintenance") },
			"unsafe":   func() error { return m.RevokeUnsafe(t.Context(), "now") },
		} {
			err := m.Do(t.Context(), func(ctx context.Context, _ *lock.Hold) error {
				require.NoError(t, revoke())
				next, err := c.Node(1).Mutex("m").Lock(t.Context())
				require.NoError(t, err)
				<-ctx.Done()
				time.Sleep(ttl) // it does not heed that
				return next.Unlock(t.Context())
			})
			require.ErrorIs(t, err, lock.ErrLost, name)
			require.ErrorIs(t, err, lock.ErrRevoked, name)
		}
		require.NoError(t, m.Do(t.Context(), func(ctx context.Context, h *lock.Hold) error {
			require.NoError(t, m.Revoke(t.Context(), 0, "maintenance"))
			<-ctx.Done()
			require.NoError(t, h.Unlock(t.Context()))
			time.Sleep(3 * ttl) // with what needs no lock
			return nil
		}), "it has let go in time")
	})
}
