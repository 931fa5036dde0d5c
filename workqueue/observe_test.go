package workqueue

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOneVolatileTaskOfEachRunIsSampled(t *testing.T) {
	positions := map[int]bool{}
	for run := range volatileSample {
		picked := 0
		for i := range volatileSample {
			if sampled(uint64(1 + run*volatileSample + i)) {
				picked, positions[i] = picked+1, true
			}
		}
		require.Equal(t, 1, picked)
	}
	require.Len(t, positions, volatileSample, "every position has its turn")
}

func TestCarriesAreAppendedToAStealAnswerOnlyIfThereAreAny(t *testing.T) {
	m := &stealAnswer{tasks: []parcel{{number: 1}, {number: 2}}}
	plain := pack(m)
	require.Len(t, plain, 4+2*10, "the format of cluster version 1")

	m.tasks[1].carry = "trace"
	var got stealAnswer
	require.NoError(t, unpack(pack(m), &got))
	require.Equal(t, []string{"", "trace"}, []string{got.tasks[0].carry, got.tasks[1].carry})

	require.ErrorIs(t, unpack(append(plain, 0, 0), &got), errMalformed)
}
