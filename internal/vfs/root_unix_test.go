//go:build unix

package vfs_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/vfs"
)

func requireContent(t *testing.T, name, want string) {
	t.Helper()
	got, err := os.ReadFile(name)
	require.NoError(t, err)
	require.Equal(t, want, string(got))
}

func TestIrregularFilesAreRefusedOrReplaced(t *testing.T) {
	for kind, c := range map[string]struct {
		plant func(target, name string) error
		says  string
	}{
		"symlink":        {os.Symlink, "symbolic link"},
		"dangling":       {func(target, name string) error { return os.Symlink(target+".new", name) }, "symbolic link"},
		"symlink inside": {func(_, name string) error { return os.Symlink("inside", name) }, "symbolic link"},
		"hard link":      {os.Link, "2 hard links"},
		"pipe":           {func(_, name string) error { return syscall.Mkfifo(name, 0o600) }, "named pipe"},
		"directory":      {func(_, name string) error { return os.Mkdir(name, 0o700) }, "is a directory"},
	} {
		t.Run(kind, func(t *testing.T) {
			dir, outside := t.TempDir(), filepath.Join(t.TempDir(), "outside")
			name, inside := filepath.Join(dir, "f"), filepath.Join(dir, "inside")
			require.NoError(t, os.WriteFile(outside, []byte("untouched"), 0o600))
			require.NoError(t, os.WriteFile(inside, []byte("untouched"), 0o600))
			require.NoError(t, c.plant(outside, name))
			fsys := confine(t, dir)

			_, openErr := fsys.Open(name)
			_, lockErr := fsys.Lock(name)
			for _, err := range []error{openErr, lockErr} {
				require.ErrorIs(t, err, vfs.ErrIrregular)
				require.ErrorContains(t, err, name)
				require.ErrorContains(t, err, c.says)
			}
			if _, err := vfs.ReadFile(fsys, name); kind == "hard link" {
				require.NoError(t, err, "reading changes nothing")
			} else {
				require.ErrorIs(t, err, vfs.ErrIrregular)
			}

			require.NoError(t, create(t, fsys, name, "created").Sync())
			requireContent(t, name, "created")
			require.NoError(t, c.plant(outside, name+".tmp"))
			require.NoError(t, vfs.WriteFile(fsys, name, []byte("written")))
			requireContent(t, name, "written")

			requireContent(t, outside, "untouched")
			requireContent(t, inside, "untouched")
			require.NoFileExists(t, outside+".new")
		})
	}
}

func TestNoOperationPassesThroughALinkedDirectory(t *testing.T) {
	dir, outside := t.TempDir(), t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(outside, "f"), []byte("untouched"), 0o600))
	sub := filepath.Join(dir, "sub")
	require.NoError(t, os.Symlink(outside, sub))
	fsys, name := confine(t, dir), filepath.Join(sub, "f")
	for op, do := range map[string]func() error{
		"Create":   func() error { _, err := fsys.Create(name); return err },
		"Open":     func() error { _, err := fsys.Open(name); return err },
		"Lock":     func() error { _, err := fsys.Lock(name + "2"); return err },
		"Stat":     func() error { _, err := fsys.Stat(name); return err },
		"List":     func() error { _, err := fsys.List(sub); return err },
		"Rename":   func() error { return fsys.Rename(name, name+"2") },
		"Remove":   func() error { return fsys.Remove(name) },
		"MkdirAll": func() error { return fsys.MkdirAll(filepath.Join(sub, "a", "b")) },
		"SyncDir":  func() error { return fsys.SyncDir(sub) },
	} {
		err := do()
		require.ErrorIs(t, err, vfs.ErrIrregular, op)
		require.ErrorContains(t, err, sub+": it is a symbolic link", op)
	}
	entries, err := os.ReadDir(outside)
	require.NoError(t, err)
	require.Len(t, entries, 1)
	requireContent(t, filepath.Join(outside, "f"), "untouched")
}

func TestALinkedRootIsResolvedOnce(t *testing.T) {
	first, second, link := t.TempDir(), t.TempDir(), filepath.Join(t.TempDir(), "data")
	require.NoError(t, os.Symlink(first, link))
	fsys := confine(t, link)
	require.NoError(t, os.Remove(link))
	require.NoError(t, os.Symlink(second, link))
	require.NoError(t, vfs.WriteFile(fsys, filepath.Join(link, "f"), []byte("x")))
	requireContent(t, filepath.Join(first, "f"), "x")
	require.NoFileExists(t, filepath.Join(second, "f"))
}

func TestAPipeIsNoRoot(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "data")
	require.NoError(t, syscall.Mkfifo(pipe, 0o600))
	_, _, err := vfs.Confine(vfs.OS(), pipe)
	require.ErrorIs(t, err, syscall.ENOTDIR)
}
