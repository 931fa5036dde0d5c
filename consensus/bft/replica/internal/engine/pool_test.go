package engine

import (
	"bytes"
	"errors"
	"testing"

	"github.com/cometbft/cometbft/types"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
)

func TestAFullPoolStillOrdersTimeVotesFirst(t *testing.T) {
	p := newPool(func([]byte) error { return nil })
	for i := range maxPoolTxs {
		require.NoError(t, p.add(numbers(int64(i)), false))
	}
	assert.ErrorIs(t, p.add([]byte("one more"), false), errPoolFull)

	_, key := newKey()
	vote := func(step uint64) []byte { return wire.Sign(wire.KindVote, "c", key, wire.Number(step)) }
	for step := range uint64(maxVotesPerSigner) {
		require.NoError(t, p.add(vote(step), true))
	}
	assert.ErrorIs(t, p.add(vote(99), true), errPoolFull)
	block := p.ReapMaxBytesMaxGas(4096, -1)
	assert.NoError(t, block.Validate(4096))
	assert.Equal(t, types.Txs{vote(0), numbers(0)}, types.Txs{block[0], block[maxVotesPerSigner]})

	require.NoError(t, p.Update(1, block, nil, nil, nil))
	assert.NoError(t, p.add(vote(99), true))
}

// A stale transaction would make this replica begin a round that the others do not join.
func TestATransactionExecutedWhileItIsCheckedStaysOut(t *testing.T) {
	tx, executed := []byte("tx"), false
	var p *pool
	p = newPool(func(got []byte) error {
		if executed && bytes.Equal(got, tx) {
			return errors.New("executed")
		}
		executed = true
		return p.Update(1, types.Txs{tx}, nil, nil, nil)
	})
	assert.Error(t, p.add(tx, false))
	assert.Empty(t, p.TxsAvailable())
	assert.Nil(t, p.oldest())
}
