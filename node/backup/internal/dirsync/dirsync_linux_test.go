package dirsync

import (
	"io/fs"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/seam/callctx"
)

func TestOnlyARefusalToSyncADirectoryIsAWarning(t *testing.T) {
	var reported error
	ctx := callctx.WithUnsyncedReport(t.Context(), func(cause error) { reported = cause })

	require.NoError(t, Sync(ctx, t.TempDir()))
	require.ErrorIs(t, Sync(ctx, filepath.Join(t.TempDir(), "unmounted")), fs.ErrNotExist)
	require.NoError(t, reported)

	require.NoError(t, Sync(ctx, "/proc")) // which has no sync
	require.ErrorIs(t, reported, syscall.EINVAL)
}
