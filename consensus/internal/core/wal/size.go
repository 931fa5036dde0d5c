package wal

import (
	"path/filepath"

	"github.com/clatter-go/clatter/internal/vfs"
)

// SnapshotFileSize returns the size of the newest snapshot file in dir without reading it. It returns 0
// after any error, and leaves it to [Open] to report that.
func SnapshotFileSize(fsys vfs.FS, dir string) int64 {
	names, _ := fsys.List(dir)
	var newest string
	for _, name := range names {
		if filepath.Ext(name) == snapshotSuffix {
			newest = max(newest, name)
		}
	}
	if newest == "" {
		return 0
	}
	info, err := fsys.Stat(filepath.Join(dir, newest))
	if err != nil {
		return 0
	}
	return info.Bytes
}
