//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package vfs

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// flock belongs to the open file, not to the process: two nodes in one process
// exclude each other as well, and the kernel lets go when the process dies.
func flock(f *os.File) error {
	for {
		err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		switch {
		case err == nil:
			return nil
		case errors.Is(err, syscall.EWOULDBLOCK):
			err = ErrLocked
		case errors.Is(err, syscall.EINTR):
			continue
		}
		return &fs.PathError{Op: "lock", Path: f.Name(), Err: err}
	}
}

// lockedFile is a file that flock has locked.
type lockedFile struct{ file *os.File }

// Close unlocks the file first. A child process shares it between fork and exec, and would keep it locked.
func (l lockedFile) Close() error {
	_ = syscall.Flock(int(l.file.Fd()), syscall.LOCK_UN) // if it fails, closing still releases the lock
	return l.file.Close()
}
