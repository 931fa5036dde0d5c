//go:build whitebox

package session

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnUnknownOutcomeDoesNotMakeTheBooksGrow(t *testing.T) {
	b := newBooks(0)
	b.mayRetry(b.next())
	for range 3 * memory {
		b.settle(b.next())
	}
	require.Less(t, len(b.settled), memory+2)
	require.Empty(t, b.unknown)
}

func TestWhateverTheOrderOfAnswersTheBooksAreEmptyAfterTheLast(t *testing.T) {
	b := newBooks(3)
	first := b.floor
	order := rand.Perm(3 * lagging)
	for range order {
		b.next()
	}
	acknowledged := map[uint64]bool{}
	for _, i := range order {
		b.settle(first + uint64(i))
		floor, done := b.acknowledge()
		require.Equal(t, b.floor, floor)
		require.LessOrEqual(t, len(done), named)
		for _, seq := range done {
			require.Greater(t, seq, floor, "the floor says that already")
			require.False(t, acknowledged[seq], "named twice")
			acknowledged[seq] = true
		}
		b.told(done)
	}
	require.Equal(t, b.seq+1, b.floor)
	require.Empty(t, b.settled)
	require.Empty(t, b.untold)
}
