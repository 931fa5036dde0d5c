package kv_test

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node/nodetest"
)

// The test is not parallel, because it counts the allocations of the whole process.
func TestAWriteBelowALargeViewAllocatesLittleMoreThanBelowASmallOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		small, large := bytesPerWrite(t, n.KV("small/"), 100), bytesPerWrite(t, n.KV("large/"), 10_000)
		t.Logf("a write allocates %d bytes with 100 keys, and %d with 10,000", small, large)
		require.Less(t, large, small+8<<10, "one pointer for each key would be 80 kB")
	})
}

// bytesPerWrite returns the median allocation of a write below a view of that many keys.
func bytesPerWrite(t *testing.T, k *kv.KV, keys int) uint64 {
	for first := 0; first < keys; first += 50 {
		var pairs []string
		for i := range 50 {
			pairs = append(pairs, fmt.Sprint(first+i), "old")
		}
		writeAll(t, k, pairs...)
	}
	v, err := k.View(t.Context(), "")
	require.NoError(t, err)
	defer v.Close()

	sizes := make([]uint64, 21)
	for i := range sizes {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		rev := writeAll(t, k, fmt.Sprint(i*keys/len(sizes)), "new")
		awaitSnapshot(t, v, func(s kv.Snapshot[[]byte]) bool { return s.Rev >= rev })
		runtime.ReadMemStats(&after)
		sizes[i] = after.TotalAlloc - before.TotalAlloc
	}
	slices.Sort(sizes)
	return sizes[len(sizes)/2]
}
