package vfs

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRemoveTruncatesALargeFileOnlyIfNothingCanReadIt(t *testing.T) {
	const oPath = 0x200000 // O_PATH: a descriptor that can stat the file but not read it
	for name, c := range map[string]struct {
		flags int
		link  bool
		left  int64
	}{
		"unused":      {oPath, false, freeStep},
		"open":        {os.O_RDONLY, false, largeFile + freeStep},
		"hard-linked": {oPath, true, largeFile + freeStep},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			fsys, root, err := Confine(OS(), dir)
			require.NoError(t, err)
			path := filepath.Join(dir, "large")
			require.NoError(t, os.WriteFile(path, nil, 0o600))
			require.NoError(t, os.Truncate(path, largeFile+freeStep))
			f, err := os.OpenFile(path, c.flags, 0)
			require.NoError(t, err)
			if c.link {
				require.NoError(t, os.Link(path, path+".copy"))
			}
			require.NoError(t, fsys.Remove(path))
			require.NoFileExists(t, path)
			info, err := f.Stat()
			require.NoError(t, err)
			require.Equal(t, c.left, info.Size())
			require.NoError(t, f.Close())
			require.NoError(t, root.Close())
		})
	}
}
