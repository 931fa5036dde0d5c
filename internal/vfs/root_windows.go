package vfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"golang.org/x/sys/windows"
)

// cautiousOpen is empty: a directory holds no pipes, and os.Root refuses the names of devices.
const cautiousOpen = 0

func hardLinks(f *os.File, _ fs.FileInfo) (uint64, error) {
	var info windows.ByHandleFileInformation
	err := windows.GetFileInformationByHandle(windows.Handle(f.Fd()), &info)
	return uint64(info.NumberOfLinks), err
}

// InUse reports whether err says that another program, such as a virus scanner, has a file open without sharing it.
func InUse(err error) bool { return errors.Is(err, errSharing) }

// renameError makes [InUse] true of a target that is open elsewhere, which Windows reports as a lack of
// permission. The caller has just written in the same directory, so that is unlikely unless the target is read-only.
func renameError(err error, target string) error {
	if !errors.Is(err, windows.ERROR_ACCESS_DENIED) {
		return err
	}
	if info, statErr := os.Stat(target); statErr == nil && info.Mode().Perm()&0o200 == 0 {
		return err
	}
	return fmt.Errorf("%w (or: %w)", err, errSharing)
}

// flock locks the first byte until the file is closed.
func flock(f *os.File) error {
	const flags = windows.LOCKFILE_EXCLUSIVE_LOCK | windows.LOCKFILE_FAIL_IMMEDIATELY
	err := windows.LockFileEx(windows.Handle(f.Fd()), flags, 0, 1, 0, new(windows.Overlapped))
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
		err = ErrLocked
	}
	return withPath("lock", f.Name(), err)
}

// lockedFile is a file that flock has locked. Closing it is enough, because child processes do not inherit it.
type lockedFile struct{ *os.File }

// syncNames has nothing to do: NTFS journals names, and directories cannot be flushed.
func syncNames(*os.File) error { return nil }
