package throttle

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestEachKeyGetsOneLineInAnIntervalWhichCountsTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Log
		require.True(t, l.Allow("a", time.Minute))
		for _, repeats := range []int{3, 1, 0} {
			time.Sleep(time.Minute - time.Nanosecond)
			for range repeats {
				require.False(t, l.Allow("a", time.Minute))
			}
			require.True(t, l.Allow("b", time.Second))
			time.Sleep(time.Nanosecond)
			dropped, ok := l.Count("a", time.Minute)
			require.True(t, ok)
			require.Equal(t, repeats, dropped)
		}
	})
}

func TestKeysBeyondTheLimitShareOneLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Log
		for i := range 3 * maxKeys {
			require.Equal(t, i <= maxKeys, l.Allow(strconv.Itoa(i), time.Minute), i)
		}
		require.Len(t, l.kinds, maxKeys+1)
		time.Sleep(time.Minute)
		dropped, _ := l.Count("another", time.Minute)
		require.Equal(t, 2*maxKeys-1, dropped)
		require.True(t, l.Allow("0", time.Minute), "a known key keeps its own limit")
	})
}
