package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/windows"
)

const (
	errSharing        = syscall.Errno(32)  // ERROR_SHARING_VIOLATION
	errHandleDiskFull = syscall.Errno(39)  // ERROR_HANDLE_DISK_FULL
	errDiskFull       = syscall.Errno(112) // ERROR_DISK_FULL
)

var nativeShortages = []error{
	windows.ERROR_TOO_MANY_OPEN_FILES, windows.ERROR_NOT_ENOUGH_MEMORY, windows.ERROR_OUTOFMEMORY,
	windows.ERROR_NO_SYSTEM_RESOURCES, windows.ERROR_NONPAGED_SYSTEM_RESOURCES, windows.ERROR_PAGED_SYSTEM_RESOURCES,
	windows.ERROR_WORKING_SET_QUOTA, windows.ERROR_PAGEFILE_QUOTA, windows.ERROR_COMMITMENT_LIMIT, windows.ERROR_NOT_ENOUGH_QUOTA,
	windows.WSAEMFILE, windows.WSAENOBUFS,
	errSharing, // another program, such as a virus scanner, has the file open for a while
}

func isFullNative(err error) bool {
	return errors.Is(err, errDiskFull) || errors.Is(err, errHandleDiskFull) || errors.Is(err, windows.ERROR_DISK_QUOTA_EXCEEDED)
}

// SyncDir has nothing to do where there is a directory: NTFS journals names, and directories cannot be
// flushed.
func (osFS) SyncDir(dir string) error {
	_, err := os.Stat(dir)
	return err
}

// openFile lets the name of an open file be changed and removed, which os.OpenFile does not: the log
// could not even be made.
func openFile(name string, flags int) (*os.File, error) {
	how := uint32(syscall.OPEN_EXISTING)
	if flags&os.O_CREATE != 0 {
		how = syscall.CREATE_ALWAYS
	}
	f, err := createFile(name, syscall.FILE_SHARE_READ|syscall.FILE_SHARE_WRITE|syscall.FILE_SHARE_DELETE, how)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	return f, nil
}

// lockFile locks a byte of the file, so that a holder differs from a scanner, which only has it open.
func lockFile(name string) (io.Closer, error) {
	f, err := createFile(name, syscall.FILE_SHARE_READ|syscall.FILE_SHARE_WRITE, syscall.OPEN_ALWAYS)
	if err != nil {
		return nil, &fs.PathError{Op: "lock", Path: name, Err: err}
	}
	if err := flock(f); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return lockedFile{f}, nil
}

func createFile(name string, share, how uint32) (*os.File, error) {
	path, err := syscall.UTF16PtrFromString(name)
	if err != nil {
		return nil, err
	}
	h, err := syscall.CreateFile(path, syscall.GENERIC_READ|syscall.GENERIC_WRITE, share, nil, how, syscall.FILE_ATTRIBUTE_NORMAL, 0)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(h), name), nil
}
