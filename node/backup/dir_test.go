package backup_test

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/backup"
)

func TestDirShowsOnlyCompleteFiles(t *testing.T) {
	ctx, d := t.Context(), backup.Dir(t.TempDir())
	require.NoError(t, d.Put(ctx, "shop/a", strings.NewReader("whole"), 5))
	require.Error(t, d.Put(ctx, "shop/a", strings.NewReader("cut"), 5))
	r, err := d.Get(ctx, "shop/a")
	require.NoError(t, err)
	data, err := io.ReadAll(r)
	require.NoError(t, err)
	require.NoError(t, r.Close())
	require.Equal(t, "whole", string(data))

	partial := filepath.Join(string(d), "shop", ".partial-1")
	require.NoError(t, os.WriteFile(partial, nil, 0o600))
	listed, err := d.List(ctx, "shop")
	require.NoError(t, err)
	require.Equal(t, []backup.Object{{Name: "shop/a", Size: 5}}, listed)

	require.NoError(t, os.Chtimes(partial, time.Time{}, time.Now().Add(-48*time.Hour)))
	for range 2 {
		require.NoError(t, d.Delete(ctx, "shop/a"))
	}
	listed, err = d.List(ctx, "shop")
	require.NoError(t, err)
	require.Empty(t, listed)
	require.NoFileExists(t, partial)
}

func TestAMissingDirDoesNotLookEmpty(t *testing.T) {
	root := t.TempDir()
	d := backup.Dir(filepath.Join(root, "mount"))
	_, err := d.List(t.Context(), "shop")
	require.ErrorContains(t, err, "check the path and the mount")
	require.Error(t, d.Put(t.Context(), "shop/a", strings.NewReader(""), 0))

	require.NoError(t, os.Mkdir(string(d), 0o700))
	_, err = d.List(t.Context(), "shop")
	require.NoError(t, err)
	require.Error(t, d.Put(t.Context(), "../a", strings.NewReader(""), 0))
}
