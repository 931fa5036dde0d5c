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

// Preallocate reserves with fallocate, or writes zeros where that is unknown or forbidden. A failing disk then
// fails the write or the next sync.
func (f osFile) Preallocate(bytes int64) error {
	if n, err := f.Size(); err != nil || n >= bytes {
		return err
	}
	err := f.retry(func(fd int) error { return syscall.Fallocate(fd, 0, 0, bytes) })
	if err != nil && !IsShortage(err) {
		return f.fill(bytes)
	}
	return f.pathError("fallocate", err)
}

// ReadDisk uses direct I/O, for which b and at must be aligned.
func (f osFile) ReadDisk(b []byte, at int64) (n int, err error) {
	err = f.retry(func(fd int) error {
		if !hasDirectIO(fd) {
			return errors.ErrUnsupported
		}

		flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFL, 0)
		if err == nil {
			_, err = unix.FcntlInt(uintptr(fd), unix.F_SETFL, flags|unix.O_DIRECT)
		}
		if err != nil {
			return err
		}

		n, err = unix.Pread(fd, b, at)
		_, restoreErr := unix.FcntlInt(uintptr(fd), unix.F_SETFL, flags)
		return errors.Join(err, restoreErr)
	})

	switch {
	case err != nil:
		return 0, f.pathError("read", err)
	case n < len(b):
		return n, io.EOF
	}
	return n, nil
}

// hasDirectIO asks the kernel, which answers since Linux 6.1. Trying is not enough: with encryption or
// data=journal, ext4 accepts O_DIRECT and then reads the cache.
func hasDirectIO(fd int) bool {
	var stat unix.Statx_t
	err := unix.Statx(fd, "", unix.AT_EMPTY_PATH, unix.STATX_DIOALIGN, &stat)
	return err == nil && stat.Mask&unix.STATX_DIOALIGN != 0 && stat.Dio_offset_align != 0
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
