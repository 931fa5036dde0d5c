package lock_test

import (
	"context"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/lease"
	"github.com/clatter-go/clatter/internal/test/kit/numbertest"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestANestedDoForgetsNoneOfTheHoldsAroundIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		a, b := n.Mutex("a"), n.Mutex("b")
		innermost := func(ctx context.Context, _ *lock.Hold) error {
			ctx, cancel := context.WithTimeout(ctx, time.Minute)
			defer cancel()
			_, err := b.Lock(ctx)
			require.ErrorIs(t, err, lock.ErrDeadlock)
			h, err := b.Lock(ctx, lock.Reentrant())
			require.NoError(t, err)
			return h.Unlock(ctx)
		}
		require.NoError(t, a.Do(t.Context(), func(ctx context.Context, _ *lock.Hold) error {
			return b.Do(ctx, func(ctx context.Context, _ *lock.Hold) error {
				return a.Do(ctx, innermost, lock.Reentrant())
			})
		}))
	})
}

func TestTheSameNameInAnotherClusterIsAnotherLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		one, two := numbertest.Twins(t)
		h, err := one.Mutex("m").Lock(t.Context())
		require.NoError(t, err)
		in, err := two.Mutex("m").Lock(h.Context(), lock.Reentrant())
		require.NoError(t, err)
		_, err = two.Mutex("m").TryLock(t.Context())
		require.ErrorIs(t, err, lock.ErrLocked, "it is a hold there, and not only nested here")
		require.NoError(t, in.Unlock(t.Context()))

		other, err := two.Mutex("m").Lock(t.Context())
		require.NoError(t, err)
		require.Equal(t, lease.GuardOf(h.Guard()).Hold.Session, lease.GuardOf(other.Guard()).Hold.Session, "ids of two clusters coincide")
		time.AfterFunc(time.Second, func() { _ = other.Unlock(context.WithoutCancel(t.Context())) })
		in, err = two.Mutex("m").Lock(h.Context())
		require.NoError(t, err, "a stranger's hold is no deadlock")

		_, err = one.Mutex("m").Lock(in.Context())
		require.ErrorIs(t, err, lock.ErrDeadlock, "the way back is known")
	})
}

func TestNodesOfOneClusterKnowEachOthersHolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := cluster(t, 3)
		h, err := c.Node(0).Mutex("m").Lock(t.Context())
		require.NoError(t, err)
		_, err = c.Node(1).Mutex("m").Lock(h.Context())
		require.ErrorIs(t, err, lock.ErrDeadlock)
		in, err := c.Node(1).Mutex("m").Lock(h.Context(), lock.Reentrant())
		require.NoError(t, err)
		require.Equal(t, h.Token(), in.Token())
	})
}

func TestEachOfSeveralLocksNestsWithItsOwnToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		for range 2 { // so that the tokens differ
			h, err := n.Mutex("b").Lock(t.Context())
			require.NoError(t, err)
			require.NoError(t, h.Unlock(t.Context()))
		}
		all, err := n.LockAll(t.Context(), []string{"b", "a"})
		require.NoError(t, err)
		require.Zero(t, all.Token())
		base := numbertest.Base(t, n)
		require.Equal(t, map[string]lock.Token{"a": base + 1, "b": base + 3}, maps.Collect(all.Tokens()))
		for name, token := range all.Tokens() {
			_, err := n.Mutex(name).Lock(all.Context())
			require.ErrorIs(t, err, lock.ErrDeadlock)
			h, err := n.Mutex(name).Lock(all.Context(), lock.Reentrant())
			require.NoError(t, err)
			require.Equal(t, token, h.Token())
			require.Equal(t, map[string]lock.Token{name: token}, maps.Collect(h.Tokens()))
			require.NoError(t, h.Verify(t.Context()))
			_, err = n.KV("").Put(t.Context(), name, nil, kv.Guard(h))
			require.NoError(t, err)
			require.NoError(t, h.Unlock(t.Context()))
		}
		c, err := n.Mutex("c").Lock(all.Context(), lock.Reentrant())
		require.NoError(t, err)
		require.NoError(t, all.Unlock(t.Context()))
		require.True(t, c.Valid(), "it was none of them")
	})
}
