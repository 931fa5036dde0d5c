package kv_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node/nodetest"
)

// What the first call has changed is what the next ones read: they may find nothing to do, or
// nothing that they could do.
func TestARepeatedTransactionReturnsTheFirstResultWhateverItReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := cluster(t, 3)
		ctx := t.Context()
		_, err := c.Node(0).KV("").Put(ctx, "ann", []byte("100"))
		require.NoError(t, err)
		h, err := c.Node(0).Mutex("m").Lock(ctx)
		require.NoError(t, err)
		for id, fn := range map[string]func(*kv.Tx) error{
			"fails the next time": func(tx *kv.Tx) error {
				e, err := tx.Get("ann")
				if err != nil {
					return err
				}
				tx.Delete("ann")
				tx.Put("bob", e.Value)
				return nil
			},
			"writes nothing the next time": func(tx *kv.Tx) error {
				_, err := tx.Get("x")
				if errors.Is(err, kv.ErrNotFound) {
					tx.Put("x", nil)
					return nil
				}
				return err
			},
			"is refused the next time": func(tx *kv.Tx) error {
				tx.Put("guarded", nil, kv.Guard(h))
				return nil
			},
		} {
			first, err := c.Node(0).KV("").Txn(ctx, fn, kv.OnceKey(id))
			require.NoError(t, err, id)
			require.NotZero(t, first, id)
			require.NoError(t, h.Unlock(ctx))
			for i := range 3 {
				again, err := c.Node(i).KV("").Txn(ctx, fn, kv.OnceKey(id))
				require.NoError(t, err, id)
				require.Equal(t, first, again, id)
			}
			h, err = c.Node(0).Mutex("m").Lock(ctx)
			require.NoError(t, err)
		}
	})
}

func TestATransactionThatFailsTakesNoOnceKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := cluster(t, 3)
		k := c.Node(0).KV("")
		errPoor := errors.New("too little money")
		pay := func(enough bool) (kv.Rev, error) {
			return k.Txn(t.Context(), func(tx *kv.Tx) error {
				if !enough {
					return errPoor
				}
				tx.Put("paid", nil)
				return nil
			}, kv.OnceKey("pay"))
		}
		_, err := pay(false)
		require.ErrorIs(t, err, errPoor)
		first, err := pay(true)
		require.NoError(t, err)
		again, err := pay(false)
		require.NoError(t, err, "it was paid")
		require.Equal(t, first, again)
		_, err = k.Txn(t.Context(), func(*kv.Tx) error { return errPoor }, kv.OnceKey(""))
		require.ErrorIs(t, err, consensus.ErrInvalid)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		c.Isolate(0)
		_, err = k.Txn(ctx, func(*kv.Tx) error { return errPoor }, kv.OnceKey("pay"))
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.NotErrorIs(t, err, errPoor, "nobody knows whether it was paid before")
	})
}

func TestAnUpdateOfAMapTakesAOnceKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := nodetest.Single(t).KV("")
		m := kv.MapOf[int](k)
		var revs []kv.Rev
		for range 3 {
			rev, err := m.Update(t.Context(), "n", func(n *int) error { *n++; return nil }, kv.TTL(time.Minute), kv.OnceKey("count"))
			require.NoError(t, err)
			revs = append(revs, rev)
		}
		require.Equal(t, []kv.Rev{revs[0], revs[0], revs[0]}, revs)
		n, _, err := m.Get(t.Context(), "n")
		require.NoError(t, err)
		require.Equal(t, 1, n)
	})
}

// Go walks through a map in another order each time.
func TestAValueWithAMapMayBePutAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := cluster(t, 1)
		m := kv.MapOf[map[int]int](c.Node(0).KV(""))
		value := map[int]int{}
		for i := range 50 {
			value[i] = i
		}
		first, err := m.Put(t.Context(), "a", value, kv.OnceKey("one"))
		require.NoError(t, err)
		for range 5 {
			again, err := m.Put(t.Context(), "a", value, kv.OnceKey("one"))
			require.NoError(t, err)
			require.Equal(t, first, again)
		}
		value[7] = 8
		_, err = m.Put(t.Context(), "a", value, kv.OnceKey("one"))
		require.ErrorIs(t, err, consensus.ErrKeyTaken)
	})
}
