package deque

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHalfOfTheProcessorsSearchAtMost(t *testing.T) {
	for processors, most := range map[int]int32{0: 1, 1: 1, 2: 1, 5: 2, 16: 8} {
		s := Searchers{Processors: processors}
		var in atomic.Int32
		var all sync.WaitGroup
		for range 64 {
			all.Go(func() {
				if s.First() || s.Enter() {
					in.Add(1)
				}
			})
		}
		all.Wait()
		require.Equal(t, most, in.Load())
		for left := most; left > 0; left-- {
			require.False(t, s.First())
			require.Equal(t, left == 1, s.Leave())
		}
		require.True(t, s.First())
	}
}
