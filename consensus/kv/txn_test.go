package kv_test

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node/nodetest"
)

// An order moves from one key to the other between the two reads: it never was in neither.
func TestATransactionDoesNotFailForAStateThatNeverWas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := nodetest.Single(t).KV("")
		_, err := k.Put(t.Context(), "open", nil)
		require.NoError(t, err)
		nowhere, paid := errors.New("no such order"), errors.New("it is paid already")
		runs := 0
		_, err = k.Txn(t.Context(), func(tx *kv.Tx) error {
			_, unpaid := tx.Get("paid")
			if runs++; runs == 1 {
				_, err := k.Txn(t.Context(), func(tx *kv.Tx) error { tx.Delete("open"); tx.Put("paid", nil); return nil })
				require.NoError(t, err)
			}
			tx.Put("trace", nil)
			if _, closed := tx.Get("open"); unpaid != nil && closed != nil {
				return nowhere
			}
			return paid
		})
		require.Equal(t, paid, err)
		require.Equal(t, 2, runs)
		_, err = k.Get(t.Context(), "trace")
		require.ErrorIs(t, err, kv.ErrNotFound)
	})
}
