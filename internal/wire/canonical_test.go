package wire

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAMapHasOneCanonicalForm(t *testing.T) {
	value := map[int][]map[string]int{}
	for i := range 20 {
		value[i] = []map[string]int{{"a": i, "b": 2, "c": 3}, nil, {}}
	}
	want, err := Marshal(value)
	require.NoError(t, err)
	for range 20 {
		b, err := Marshal(value)
		require.NoError(t, err)
		require.Equal(t, Canonical(want), Canonical(b))
		back := map[int][]map[string]int{}
		require.NoError(t, Unmarshal(Canonical(b), &back))
		require.Equal(t, value, back)
	}
	value[7][0]["b"] = 5
	b, err := Marshal(value)
	require.NoError(t, err)
	require.NotEqual(t, Canonical(want), Canonical(b))
	for _, other := range [][]byte{nil, {0xc1}, []byte("no msgpack"), {0x82, 1}} {
		require.Equal(t, other, Canonical(other))
	}
}
