package backup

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

	require.NoError(t, syncNames(ctx, t.TempDir()))
	require.ErrorIs(t, syncNames(ctx, filepath.Join(t.TempDir(), "unmounted")), fs.ErrNotExist)
	require.NoError(t, reported)

	require.NoError(t, syncNames(ctx, "/proc")) // which has no sync
	require.ErrorIs(t, reported, syscall.EINVAL)
}
