//go:build unix

package vfs

import (
	"errors"
	"io"
	"os"
)

// isFullNative adds nothing: ENOSPC and EDQUOT are the native errors.
func isFullNative(error) bool { return false }

// nativeShortages adds nothing either.
var nativeShortages []error

func openFile(name string, flags int) (*os.File, error) { return os.OpenFile(name, flags, fileMode) }

// SyncDir makes names durable: a directory is a file that can be synced.
func (osFS) SyncDir(dir string) (err error) {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	return d.Sync()
}

// lockFile leaves the file behind when the lock goes. If it were removed, a second process could
// still lock the old file while a third one makes and locks a new one of that name.
func lockFile(name string) (io.Closer, error) {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, fileMode)
	if err != nil {
		return nil, err
	}
	if err := flock(f); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return lockedFile{f}, nil
}
