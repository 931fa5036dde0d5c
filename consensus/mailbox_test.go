package consensus

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestABurstDoesNotCostItsMemoryForEver(t *testing.T) {
	m := mailbox[int]{bell: newBell()}
	require.True(t, m.put(make([]int, 1<<16)...))
	require.Len(t, m.take(), 1<<16)
	for range 4 {
		require.True(t, m.put(1))
		require.LessOrEqual(t, max(cap(m.items), cap(m.spare)), 1<<15)
		require.Equal(t, []int{1}, m.take())
	}
}
