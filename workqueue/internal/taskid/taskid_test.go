package taskid

import (
	"math"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue/queuetype"
)

func FuzzTaskID(f *testing.F) {
	f.Add("d1f")
	f.Add(string(idOf("node-1", 1<<63, 77)))
	f.Fuzz(func(t *testing.T, s string) {
		if n, ok := ParseDurable(queuetype.TaskID(s)); ok {
			again, ok := ParseDurable(Durable(n))
			require.True(t, ok && again == n)
		}
		if node, start, number, ok := ParseVolatile(queuetype.TaskID(s)); ok {
			n2, s2, k2, ok := ParseVolatile(idOf(node, start, number))
			require.True(t, ok && n2 == node && s2 == start && k2 == number)
		}
	})
}

func idOf(node string, start, number uint64) queuetype.TaskID {
	n := NewGenerator(node, start)
	return n.ID(number)
}

func TestAVolatileIDHasItsNumberInBase36(t *testing.T) {
	names := NewGenerator("a-b", 7)
	for _, number := range []uint64{0, 35, 36, 1 << 63, math.MaxUint64} {
		require.Equal(t, queuetype.TaskID("v7-"+strconv.FormatUint(number, 36)+"-a-b"), names.ID(number))
	}
}
