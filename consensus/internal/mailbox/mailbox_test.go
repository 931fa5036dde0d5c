package mailbox

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/wait"
)

func TestABurstDoesNotCostItsMemoryForEver(t *testing.T) {
	m := Mailbox[int]{Ready: wait.NewSignal()}
	require.True(t, m.Put(make([]int, 1<<16)...))
	require.Len(t, m.Take(), 1<<16)
	for range 4 {
		require.True(t, m.Put(1))
		require.LessOrEqual(t, max(cap(m.items), cap(m.spare)), 1<<15)
		require.Equal(t, []int{1}, m.Take())
	}
}
