package codec

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAScratchBufferIsReusedUntilItIsCollected(t *testing.T) {
	var s Scratch
	first := s.Take()
	*first = make([]byte, 1<<20)
	runtime.GC()

	second := s.Take()
	require.Same(t, first, second)
	require.Empty(t, *second)
	require.Equal(t, 1<<20, cap(*second))

	runtime.GC()
	require.Zero(t, cap(*s.Take()))
}
