package testsize

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEachLargeTestIsInOnePartWithItsSubtests(t *testing.T) {
	const tests, parts = 700, 7
	sizes := map[int]int{}
	for i := range tests {
		name, found := fmt.Sprint("TestNumber", i), 0
		for part := 1; part <= parts; part++ {
			size := fmt.Sprintf("%d/%d", part, parts)
			in, err := includes(size, name)
			require.NoError(t, err)
			sub, err := includes(size, name+"/case")
			require.NoError(t, err)
			require.Equal(t, in, sub, name)
			if in {
				found++
				sizes[part]++
			}
		}
		require.Equal(t, 1, found, name)
	}
	for part := 1; part <= parts; part++ {
		require.InDelta(t, tests/parts, sizes[part], tests/parts/3)
	}
}

func TestAnUnknownSizeIsRefused(t *testing.T) {
	for _, size := range []string{"1", "ALL", "0/7", "8/7", "1/0", "-1/7", "1/7x", "1/7/2"} {
		_, err := includes(size, "TestAny")
		require.ErrorContains(t, err, "use all, long or a part", size)
	}
}
