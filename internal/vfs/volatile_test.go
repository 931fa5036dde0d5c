package vfs

import (
	"math/rand/v2"
	"runtime"
	"testing"
	"weak"

	"github.com/stretchr/testify/require"
)

func TestAVolatileFileReadsLikeAnyOtherAcrossItsPages(t *testing.T) {
	var files []File
	for _, m := range []*Mem{NewMem(), NewVolatile()} {
		require.NoError(t, m.MkdirAll("d"))
		f, err := m.Create("d/f")
		require.NoError(t, err)
		files = append(files, f)
	}
	source := rand.NewChaCha8([32]byte{})
	rng := rand.New(source)
	for range 200 {
		data, at, cut := make([]byte, rng.IntN(2*pageBytes)), rng.Int64N(3*pageBytes), rng.Int64N(8*pageBytes)
		_, _ = source.Read(data)
		var contents [][]byte
		for _, f := range files {
			_, err := f.WriteAt(data, at)
			require.NoError(t, err)
			require.NoError(t, f.Truncate(cut))
			b := make([]byte, cut-cut/3)
			_, err = f.ReadAt(b, cut/3)
			require.NoError(t, err)
			contents = append(contents, b)
		}
		require.Equal(t, contents[0], contents[1])
	}
}

func TestAVolatileMemKeepsOneCopyOfAFileUntilItIsRemoved(t *testing.T) {
	m := NewVolatile()
	require.NoError(t, m.MkdirAll("d"))
	require.NoError(t, WriteFile(m, "d/f", make([]byte, 3*pageBytes)))
	file := weak.Make(m.dirs["d"].names["f"])
	require.Empty(t, file.Value().safe)
	require.NoError(t, m.Remove("d/f"))
	runtime.GC()
	require.Nil(t, file.Value())
	runtime.KeepAlive(m)
}
