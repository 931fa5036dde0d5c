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

// renameError corrects the error for a target that is open elsewhere, which Windows reports as a lack of
// permission. The caller has just written the source in the same directory, so that is the less likely cause.
func renameError(err error) error {
	if errors.Is(err, windows.ERROR_ACCESS_DENIED) {
		return fmt.Errorf("access is denied, or: %w", errSharing)
	}
	return err
}

// flock locks the first byte until the file is closed. os.Root cannot open a file without sharing it.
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
