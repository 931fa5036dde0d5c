package workqueue

import (
	"math"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzTaskID(f *testing.F) {
	f.Add("d1f")
	f.Add(string(idOf("node-1", 1<<63, 77)))
	f.Fuzz(func(t *testing.T, s string) {
		if n, ok := parseDurableID(TaskID(s)); ok {
			again, ok := parseDurableID(durableID(n))
			require.True(t, ok && again == n)
		}
		if node, start, number, ok := parseVolatileID(TaskID(s)); ok {
			n2, s2, k2, ok := parseVolatileID(idOf(node, start, number))
			require.True(t, ok && n2 == node && s2 == start && k2 == number)
		}
	})
}

func idOf(node string, start, number uint64) TaskID {
	n := newNamer(node, start)
	return n.id(number)
}

func TestAVolatileIDHasItsNumberInBase36(t *testing.T) {
	names := newNamer("a-b", 7)
	for _, number := range []uint64{0, 35, 36, 1 << 63, math.MaxUint64} {
		require.Equal(t, TaskID("v7-"+strconv.FormatUint(number, 36)+"-a-b"), names.id(number))
	}
}
