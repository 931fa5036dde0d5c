package backupfile

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/machine"
)

func TestVerifyGivesTheErrorsOfLoad(t *testing.T) {
	same := func(open func() io.Reader) error {
		_, _, want := Load(open())
		_, _, got := Verify(open())
		require.Equal(t, want, got)
		return got
	}
	sameFor := func(file []byte) error { return same(func() io.Reader { return bytes.NewReader(file) }) }
	backupOf := func(state []byte) []byte {
		var b bytes.Buffer
		_, err := Write(t.Context(), &b, "shop", time.Time{}, InMemory(1, 1, state))
		require.NoError(t, err)
		return b.Bytes()
	}
	state := machine.New().Encode()
	require.Error(t, sameFor(backupOf(state[:len(state)/2])))

	file, broken := backupOf(state), errors.New("broken")
	require.NoError(t, sameFor(gzipOf(t, file)))
	require.Error(t, sameFor(slices.Concat(file, file)))
	for i := range file {
		damaged := bytes.Clone(file)
		damaged[i]++
		require.Error(t, sameFor(damaged))
		require.Error(t, sameFor(file[:i]))
		require.ErrorIs(t, same(func() io.Reader { return io.MultiReader(bytes.NewReader(file[:i]), iotest.ErrReader(broken)) }), broken)
	}
}
