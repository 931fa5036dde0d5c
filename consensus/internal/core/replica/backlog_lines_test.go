package replica

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLargeCommandsAndSmallOnesTakeTurns(t *testing.T) {
	small, large := make([][]byte, 1000), [][]byte{make([]byte, 1<<20)}
	for i := range small {
		small[i] = make([]byte, 1<<10)
	}
	for _, c := range [][2][][]byte{{small, large}, {large, small}} {
		b := newBacklog(0)
		var served [Lines]int
		for round := range uint64(10) {
			now := round * 2 * second
			b.arrive(round, now)
			n, bytes := b.admit(c[0], c[1], now)
			b.depart(bytes, round+1, now)
			require.LessOrEqual(t, bytes[Writes]+bytes[Bulk], 1<<20)
			served[Writes] += min(n[Writes], 1)
			served[Bulk] += min(n[Bulk], 1)
		}
		require.Equal(t, [Lines]int{Writes: 5, Bulk: 5}, served)
	}
}
