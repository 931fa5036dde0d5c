package kv_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// atBothVersions runs a test in a finalized cluster, and in one at the version of the previous release.
func atBothVersions(t *testing.T, test func(t *testing.T, n *node.Node)) {
	for name, finalize := range map[string]time.Duration{"newest": 0, "previous": node.FinalizeManually} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				test(t, nodetest.New(t, 1, nodetest.Configure(func(_ int, c *node.Config) { c.FinalizeAfter = finalize })).Node(0))
			})
		})
	}
}

func addOne(n *int) error { *n++; return nil }

func TestTheOnceKeyOfOneUpdateIsTakenForAnotherKey(t *testing.T) {
	atBothVersions(t, func(t *testing.T, n *node.Node) {
		ctx, accounts, once := t.Context(), kv.MapOf[int](n.KV("accounts/")), kv.OnceKey("transfer-7")
		first, err := accounts.Update(ctx, "ada", addOne, once)
		require.NoError(t, err)

		for _, fn := range []func(*int) error{addOne, func(*int) error { return errors.New("no credit") }} {
			_, err = accounts.Update(ctx, "bob", fn, once)
			require.ErrorIs(t, err, consensus.ErrKeyTaken)

			again, err := accounts.Update(ctx, "ada", fn, once)
			require.NoError(t, err)
			require.Equal(t, first, again)
		}

		_, err = n.KV("accounts/").Txn(ctx, func(*kv.Tx) error { return nil }, kv.OnceKey("audit"))
		require.NoError(t, err)
		_, err = accounts.Update(ctx, "ada", addOne, kv.OnceKey("audit"))
		require.ErrorIs(t, err, consensus.ErrKeyTaken)
	})
}

func TestAnUpdateOfAnExpiringKeyMustSayWhatBecomesOfThat(t *testing.T) {
	atBothVersions(t, func(t *testing.T, n *node.Node) {
		ctx, store := t.Context(), n.KV("")
		visits := kv.MapOf[int](store)
		s, err := n.Session(ctx, time.Minute)
		require.NoError(t, err)

		for _, expiry := range []kv.PutOption{kv.TTL(time.Hour), kv.Retain(time.Hour), kv.Ephemeral(s)} {
			_, err := visits.Put(ctx, "ada", 0, expiry)
			require.NoError(t, err)
			for _, keeps := range []kv.PutOption{kv.KeepTTL(), expiry} {
				_, err = visits.Update(ctx, "ada", addOne, keeps)
				require.NoError(t, err)
				_, err = visits.Update(ctx, "ada", addOne)
				require.ErrorIs(t, err, consensus.ErrInvalid)
				require.ErrorContains(t, err, "kv.KeepTTL()")
			}

			_, err = visits.Update(ctx, "ada", addOne, kv.Permanent(), expiry)
			require.ErrorIs(t, err, consensus.ErrInvalid)
			_, err = visits.Update(ctx, "ada", addOne, kv.Permanent())
			require.NoError(t, err)
			_, err = visits.Update(ctx, "ada", addOne)
			require.NoError(t, err)
			count, _, err := visits.Get(ctx, "ada")
			require.NoError(t, err)
			require.Equal(t, 4, count)
		}
	})
}

func TestAnUpdateDoesNotUndoATouchThatComesBeforeItsCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, store := t.Context(), nodetest.Single(t).KV("")
		_, err := kv.MapOf[int](store).Update(ctx, "ada", addOne)
		require.NoError(t, err)

		_, err = kv.MapOf[int](store).Update(ctx, "ada", func(*int) error {
			_, err := store.Touch(ctx, "ada", kv.TTL(time.Hour))
			return err
		})
		require.NoError(t, err)
		left, err := store.TTL(ctx, "ada")
		require.NoError(t, err)
		require.Positive(t, left)
	})
}
