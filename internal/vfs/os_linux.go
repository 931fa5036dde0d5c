package vfs

import (
	"errors"
	"io"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// Sync is fdatasync: the size is made durable with the bytes, the times are not. As the log writes
// into space that was reserved, most syncs so spare the journal of the file system.
func (f osFile) Sync() error {
	return f.pathError("fdatasync", f.retry(syscall.Fdatasync))
}

// Preallocate reserves with fallocate, or writes zeros where that is unknown.
func (f osFile) Preallocate(bytes int64) error {
	if n, err := f.Size(); err != nil || n >= bytes {
		return err
	}
	err := f.retry(func(fd int) error { return syscall.Fallocate(fd, 0, 0, bytes) })
	if errors.Is(err, syscall.EOPNOTSUPP) || errors.Is(err, syscall.ENOSYS) {
		return f.fill(bytes)
	}
	return f.pathError("fallocate", err)
}

// ReadDisk uses direct I/O, which leaves the cached pages as they are. Where the file system does not
// support that, or b is not aligned for it, ReadDisk has to drop them.
func (f osFile) ReadDisk(b []byte, at int64) (n int, err error) {
	err = f.retry(func(fd int) error {
		flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFL, 0)
		if err == nil {
			_, err = unix.FcntlInt(uintptr(fd), unix.F_SETFL, flags|unix.O_DIRECT)
		}
		if err != nil {
			return errors.ErrUnsupported
		}

		n, err = unix.Pread(fd, b, at)
		_, restoreErr := unix.FcntlInt(uintptr(fd), unix.F_SETFL, flags)
		return errors.Join(err, restoreErr)
	})

	switch {
	case errors.Is(err, errors.ErrUnsupported), errors.Is(err, syscall.EINVAL):
		f.Uncache()
		return f.ReadAt(b, at)
	case err != nil:
		return 0, f.pathError("read", err)
	case n < len(b):
		return n, io.EOF
	}
	return n, nil
}

// Uncache ignores errors, because a system that refuses the advice is still usable.
func (f osFile) Uncache() {
	_ = f.retry(func(fd int) error { return unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED) })
}

// retry repeats a call that a signal interrupted, as package os does for its own.
func (f osFile) retry(call func(fd int) error) error {
	for {
		err := call(int(f.Fd()))
		if !errors.Is(err, syscall.EINTR) {
			// A number does not keep the file: it could be collected and closed during the call, and the
			// number be that of another one.
			runtime.KeepAlive(f.File)
			return err
		}
	}
}
