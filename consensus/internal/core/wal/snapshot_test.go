package wal

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/vfs"
)

func TestALargeSnapshotIsSyncedAsItIsWritten(t *testing.T) {
	disk := vfs.NewMem()
	l := created(t, options(disk))
	require.NoError(t, l.Append(hard(2, 8, 1), entries(2, 9, 2, 10), true))
	syncs := 0
	disk.Fault(func(op vfs.Op) error {
		if op.Kind == vfs.OpSync && strings.HasSuffix(op.Name, snapshotTmp) {
			syncs++
		}
		return nil
	})
	require.NoError(t, l.SaveSnapshot(8, voters, func(w io.Writer) error {
		_, err := w.Write(make([]byte, 2*syncBytes+2*chunkBytes))
		require.Equal(t, 2, syncs)
		return err
	}))
}
