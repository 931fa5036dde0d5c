package spool

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

type linuxFile struct{ *os.File }

// createTemp returns an error that matches [errors.ErrUnsupported] if the file system has no files without a name.
func createTemp(dir string) (tempFile, error) {
	var info unix.Statfs_t
	if err := unix.Statfs(dir, &info); err != nil {
		return nil, &os.PathError{Op: "statfs", Path: dir, Err: err}
	}
	// A file in memory counts against the container's limit, and the garbage collector would not know of it.
	if kind := uint32(info.Type); kind == unix.TMPFS_MAGIC || kind == unix.RAMFS_MAGIC {
		return nil, errors.ErrUnsupported
	}
	f, err := os.OpenFile(dir, os.O_RDWR|os.O_EXCL|unix.O_TMPFILE, 0o600)
	if err != nil {
		return nil, err
	}
	return linuxFile{f}, nil
}

func (f linuxFile) Available() (int64, error) {
	var info unix.Statfs_t
	err := unix.Fstatfs(int(f.Fd()), &info)
	return int64(info.Bavail * uint64(info.Frsize)), os.NewSyscallError("fstatfs", err)
}
