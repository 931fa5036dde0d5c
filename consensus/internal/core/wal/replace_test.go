package wal

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3"

	"github.com/clatter-go/clatter/internal/vfs"
)

func TestAReplacedBodyStaysReadableForThoseWhoHaveItOpen(t *testing.T) {
	l := compactable(t, vfs.NewVolatile())
	var readers []*SnapshotReader
	bodies := []string{"first", "", "second"}
	for _, body := range bodies {
		require.NoError(t, l.ReplaceSnapshot(300, func(w io.Writer) error { _, err := io.WriteString(w, body); return err }))
		_, r, err := l.OpenSnapshot()
		require.NoError(t, err)
		readers = append(readers, r)
	}
	for i, r := range readers {
		body, err := r.ReadAll()
		require.NoError(t, err)
		require.Equal(t, bodies[i], string(body))
		require.NoError(t, r.Close())
	}
	require.ErrorIs(t, l.ReplaceSnapshot(299, nothing), raft.ErrSnapOutOfDate)
}
