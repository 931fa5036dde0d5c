package vfs

import (
	"os"
	"path/filepath"
)

// Freeing a large file at once can hold up every sync on its file system, those of the log included.
const (
	largeFile = 16 << 20
	freeStep  = 4 << 20
)

// Remove frees a large file in steps, if nothing else can still read it.
func (r rootFS) Remove(name string) error {
	rel, err := r.local("remove", name)
	if err != nil {
		return err
	}
	var large *os.File
	info, err := r.root.Lstat(rel)
	if err == nil && canFreeInSteps && info.Size() > largeFile {
		if large, err = r.open(name, os.O_RDWR); err == nil {
			defer func() { _ = large.Close() }() // frees the rest
		}
	}
	if err := r.root.Remove(rel); err != nil || large == nil || !(osFile{large}).lastReference() {
		return withPath("remove", name, err)
	}
	// A crash must not bring the name back with only a part of the file.
	if err := r.SyncDir(filepath.Dir(name)); IsShortage(err) {
		return nil // a retry would not find the name
	} else if err != nil {
		return err
	}
	for size := info.Size() - freeStep; size > 0 && large.Truncate(size) == nil && large.Sync() == nil; {
		size -= freeStep
	}
	return nil
}
