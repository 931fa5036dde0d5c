package keytable

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestASampleHasOneRecordOfEachStepAndFollowsNoPeriod(t *testing.T) {
	const records = 1000
	table := New()
	for i := range uint64(records) {
		table.Add(&Record{Rank: i, Key: fmt.Sprint(i)})
	}

	for _, step := range []uint64{1, 2, 10, 200} {
		var taken, odd uint64
		for r := range table.Sample(int(step)) {
			require.Equal(t, taken, r.Rank/step)
			taken++
			odd += r.Rank % 2
		}
		require.Equal(t, records/step, taken)
		require.InDelta(t, taken/2, odd, 1)
	}
}
