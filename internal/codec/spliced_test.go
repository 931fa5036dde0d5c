package codec

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestASplicedEncodingEqualsItsOriginal(t *testing.T) {
	var values [][]byte
	for _, size := range []int{0, MinShared - 1, MinShared, 4000} {
		values = append(values, make([]byte, size), bytes.Repeat([]byte{1}, size))
	}
	absent := bytes.Repeat([]byte{2}, MinShared)
	for _, gap := range [][]byte{nil, {0, 0}, {1, 7, 1}} {
		for _, a := range values {
			for _, b := range values {
				want := slices.Concat(gap, a, gap, b, gap)
				encoded := bytes.Clone(want)
				s := Splice(encoded, a, absent, b)
				if max(len(a), len(b)) < MinShared {
					require.Nil(t, s)
					continue
				}
				clear(encoded)
				require.Equal(t, append([]byte{9}, want...), s.AppendTo([]byte{9}))
				require.Equal(t, len(want), s.Len())
				require.Less(t, len(s.rest), MinShared+3*len(gap))
			}
		}
	}
}
