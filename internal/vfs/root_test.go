package vfs_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/vfs"
)

func confine(t *testing.T, dir string) vfs.FS {
	t.Helper()
	fsys, root, err := vfs.Confine(vfs.OS(), dir)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, root.Close()) })
	return fsys
}

func TestConfinedNamesCannotLeaveTheDirectory(t *testing.T) {
	parent := t.TempDir()
	dir := filepath.Join(parent, "data")
	require.NoError(t, os.Mkdir(dir, 0o700))
	fsys := confine(t, dir)
	for _, name := range []string{filepath.Join(parent, "x"), dir + "2", dir + "/../x", "x"} {
		_, err := fsys.Create(name)
		require.ErrorContains(t, err, "outside the directory", name)
		require.ErrorContains(t, fsys.MkdirAll(name), "outside the directory", name)
	}
	entries, err := os.ReadDir(parent)
	require.NoError(t, err)
	require.Len(t, entries, 1)
}

func TestAConfinedDirectoryMayBeRelative(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.Mkdir("data", 0o700))
	for _, dir := range []string{".", "data", "./data/", "data/.."} {
		fsys := confine(t, dir)
		name := filepath.Join(dir, "a", "b", "f")
		require.NoError(t, fsys.MkdirAll(filepath.Dir(name)))
		require.NoError(t, vfs.WriteFile(fsys, name, []byte(dir)))
		got, err := os.ReadFile(name)
		require.NoError(t, err)
		require.Equal(t, dir, string(got))
	}
}

func TestConfinedAndPlainLocksExcludeEachOther(t *testing.T) {
	dir := t.TempDir()
	plain, err := vfs.OS().Lock(filepath.Join(dir, "LOCK"))
	require.NoError(t, err)
	_, _, err = vfs.LockDir(vfs.OS(), dir, "LOCK")
	require.ErrorIs(t, err, vfs.ErrLocked)
	require.NoError(t, plain.Close())

	_, held, err := vfs.LockDir(vfs.OS(), dir, "LOCK")
	require.NoError(t, err)
	_, err = vfs.OS().Lock(filepath.Join(dir, "LOCK"))
	require.ErrorIs(t, err, vfs.ErrLocked)
	require.NoError(t, held.Close())
}
