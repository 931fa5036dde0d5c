package protocol

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

func TestBodiesOfAnyLengthCarryTheirLength(t *testing.T) {
	for _, n := range []int{0, 1, 100, 118, 119, 120, 121, 122, 123, 124, 125, 126, 127, 128, 129, 16370, 16380, 16384, 16390, 1 << 21} {
		want := command.Result{Code: command.Conflict, N: 7, Body: bytes.Repeat([]byte{9}, n)}
		b := AppendAnswer([]byte("x"), 300, Answered, &want)
		p := Parser{Rest: b[1:]}
		require.Equal(t, uint64(300), p.Uvarint())
		require.Equal(t, byte(Answered), p.Fixed(1)[0])
		var got command.Result
		require.NoError(t, command.Decode(p.Body(), &got))
		require.Equal(t, want.N, got.N)
		require.Len(t, got.Body, n)
		require.False(t, p.More())
		require.NoError(t, p.Err())
	}
}
