package wire

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheShortcutForBytesAgreesWithMsgpack(t *testing.T) {
	values := [][]byte{nil}
	for _, n := range []int{0, 1, 255, 256, 65535, 65536} {
		values = append(values, bytes.Repeat([]byte{7}, n))
	}
	for _, v := range values {
		want, err := Marshal(&v)
		require.NoError(t, err)
		got, encoded := MarshalBytes(v)
		back, decoded := UnmarshalBytes(want)
		require.Equal(t, len(v) < 65536, encoded)
		require.Equal(t, encoded, decoded)
		if !encoded {
			continue
		}
		require.Equal(t, want, got)
		var slow []byte
		require.NoError(t, Unmarshal(want, &slow))
		require.Equal(t, slow, back)
		require.Equal(t, slow == nil, back == nil)

		clear(back)
		require.Equal(t, want, got, "the result is a copy")
		for _, broken := range [][]byte{want[:len(want)-1], append(got, 0)} {
			_, ok := UnmarshalBytes(broken)
			require.False(t, ok)
		}
	}
}
