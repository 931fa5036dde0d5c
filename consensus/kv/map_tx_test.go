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

func mustPut[T any](t *testing.T, m kv.Map[T], key string, v T, opts ...kv.PutOption) kv.Rev {
	t.Helper()
	rev, err := m.Put(t.Context(), key, v, opts...)
	require.NoError(t, err)
	return rev
}

func contents[T any](t *testing.T, m kv.Map[T]) map[string]T {
	t.Helper()
	all := map[string]T{}
	for e, err := range m.Scan(t.Context(), "") {
		require.NoError(t, err)
		all[e.Key] = e.Value
	}
	return all
}

func TestAMapScansPastAValueOfAnotherType(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := nodetest.Single(t).KV("m/")
		numbers := kv.MapOf[int](store)
		mustPut(t, kv.MapOf[string](store), "a/1", "text")
		created, changed := mustPut(t, numbers, "a/2", 1), mustPut(t, numbers, "a/2", 2)
		mustPut(t, numbers, "b", 3)

		var entries []kv.MapEntry[int]
		var errs []error
		for e, err := range numbers.Scan(t.Context(), "a/") {
			entries, errs = append(entries, e), append(errs, err)
		}
		require.Len(t, entries, 2)
		require.ErrorContains(t, errs[0], `"a/1"`)
		require.NoError(t, errs[1])
		require.Equal(t, kv.MapEntry[int]{Key: "a/2", Value: 2, Rev: changed, Created: created}, entries[1])

		_, err := numbers.Delete(t.Context(), "a/2", kv.IfRev(created))
		require.ErrorIs(t, err, kv.ErrConflict)
		_, err = numbers.Delete(t.Context(), entries[0].Key, kv.IfRev(entries[0].Rev))
		require.NoError(t, err)
		require.Equal(t, map[string]int{"a/2": 2, "b": 3}, contents(t, numbers))
	})
}

func TestMapsKeepTheirPrefixesInOneTransaction(t *testing.T) {
	atBothVersions(t, func(t *testing.T, n *node.Node) {
		accounts, vouchers := kv.MapOf[int](n.KV("shop/accounts/")), kv.MapOf[int](n.KV("vouchers/"))
		mustPut(t, vouchers, "spring", 10)
		mustPut(t, accounts, "bob", 0)

		runs := 0
		_, err := n.KV("shop/").Txn(t.Context(), func(tx *kv.Tx) error {
			credits, err := vouchers.In(tx).Get("spring")
			require.NoError(t, err)
			if runs++; runs == 1 {
				mustPut(t, vouchers, "spring", 20)
			}

			require.NoError(t, vouchers.In(tx).Delete("spring"))
			_, err = vouchers.In(tx).Get("spring")
			require.ErrorIs(t, err, kv.ErrNotFound)

			require.NoError(t, accounts.In(tx).Put("ada", credits))
			require.NoError(t, accounts.In(tx).Update("ada", addOne))

			_, err = accounts.In(tx).Get("bob")
			require.NoError(t, err)
			raw, err := tx.Get("accounts/bob")
			require.NoError(t, err)
			require.Equal(t, "accounts/bob", raw.Key)

			return accounts.In(tx).Update("bob", func(n *int) error {
				tx.Put("note", nil) // under the transaction's own prefix
				return addOne(n)
			})
		})
		require.NoError(t, err)
		require.Equal(t, 2, runs)
		require.Equal(t, map[string]int{"ada": 21, "bob": 1}, contents(t, accounts))
		require.Empty(t, contents(t, vouchers))
		_, err = n.KV("").Get(t.Context(), "shop/note")
		require.NoError(t, err)
	})
}

func TestAnUpdateInATransactionKeepsUnknownFieldsAndLifetimes(t *testing.T) {
	type older struct{ Credits int }
	type newer struct{ Credits, Level int }
	credit := func(a *older) error { return addOne(&a.Credits) }

	atBothVersions(t, func(t *testing.T, n *node.Node) {
		store := n.KV("accounts/")
		old, current := kv.MapOf[older](store), kv.MapOf[newer](store)
		mustPut(t, current, "ada", newer{1, 7}, kv.TTL(time.Hour))
		txn := func(fn func(kv.MapTx[older]) error) error {
			_, err := n.KV("other/").Txn(t.Context(), func(tx *kv.Tx) error { return fn(old.In(tx)) })
			return err
		}

		require.ErrorContains(t, txn(func(m kv.MapTx[older]) error { return m.Update("ada", credit) }), "kv.KeepTTL()")
		require.ErrorContains(t, txn(func(m kv.MapTx[older]) error {
			return errors.Join(m.Put("bob", older{}, kv.TTL(time.Hour)), m.Update("bob", credit))
		}), "kv.KeepTTL()")

		require.NoError(t, txn(func(m kv.MapTx[older]) error { return m.Update("ada", credit, kv.KeepTTL()) }))
		left, err := store.TTL(t.Context(), "ada")
		require.NoError(t, err)
		require.Positive(t, left)

		require.NoError(t, txn(func(m kv.MapTx[older]) error {
			return errors.Join(m.Update("ada", credit, kv.Permanent()), m.Update("ada", credit))
		}))
		require.Equal(t, map[string]newer{"ada": {4, 7}}, contents(t, current))
	})
}

func TestAnIgnoredErrorOfAMapEndsItsTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 2)
		store := c.Node(0).KV("m/")
		own, foreign := kv.MapOf[int](store), kv.MapOf[int](c.Node(1).KV("m/"))

		for name, write := range map[string]func(*kv.Tx) error{
			"another node": func(tx *kv.Tx) error { return foreign.In(tx).Delete("k") },
			"no node":      func(tx *kv.Tx) error { return kv.Map[int]{}.In(tx).Put("k", 1) },
			"no function":  func(tx *kv.Tx) error { return own.In(tx).Update("k", nil) },
			"no encoding":  func(tx *kv.Tx) error { return kv.MapOf[chan int](store).In(tx).Put("k", nil) },
		} {
			_, err := store.Txn(t.Context(), func(tx *kv.Tx) error {
				require.ErrorIs(t, write(tx), consensus.ErrInvalid, name)
				return own.In(tx).Put("other", 1)
			})
			require.ErrorIs(t, err, consensus.ErrInvalid, name)
		}
		require.Empty(t, contents(t, own))

		_, err := own.In(nil).Get("k")
		require.ErrorIs(t, err, consensus.ErrInvalid)
		require.ErrorIs(t, own.In(nil).Put("k", 1), consensus.ErrInvalid)
	})
}
