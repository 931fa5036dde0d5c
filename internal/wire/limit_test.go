package wire

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMarshalLimitAcceptsExactlyItsLimit(t *testing.T) {
	v := struct{ A, B string }{strings.Repeat("a", 100), "b"}
	want, err := Marshal(v)
	require.NoError(t, err)
	for _, limit := range []int{0, 50, len(want) - 1} {
		_, err = MarshalLimit(v, limit)
		size, _ := errors.AsType[*SizeError](err)
		require.Equal(t, &SizeError{Size: len(want), Exact: true}, size)
		require.ErrorIs(t, err, ErrTooLarge)
	}
	got, err := MarshalLimit(v, len(want))
	require.NoError(t, err)
	require.Equal(t, want, got)
}

func TestMarshalLimitStopsEarlyInALongList(t *testing.T) {
	_, err := MarshalLimit(slices.Repeat([]int{1}, 100*maxDrops), 10)
	size, _ := errors.AsType[*SizeError](err)
	require.Equal(t, &SizeError{Size: 10 + maxDrops + 1}, size)
}

func TestBytesBeyondTheLimitAreNotStored(t *testing.T) {
	l := limited{most: 100}
	n, err := l.Write(make([]byte, 1<<20))
	require.NoError(t, err)
	require.Equal(t, 1<<20, n)
	require.NoError(t, l.WriteByte(1))
	require.Zero(t, cap(l.b))
}
