package backupfile

import (
	"bytes"
	"io"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBlocksReturnWhatWasWritten(t *testing.T) {
	for _, size := range []int{0, 1, BlockBytes, BlockBytes + 1000} {
		want := bytes.Repeat([]byte("1234567"), size/7+1)[:size]
		var b Blocks
		for piece := range slices.Chunk(want, 999) {
			_, err := b.Write(piece)
			require.NoError(t, err)
		}
		got, err := io.ReadAll(b.Drain())
		require.NoError(t, err)
		require.True(t, bytes.Equal(want, got))
	}
}
