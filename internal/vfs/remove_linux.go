package vfs

import "syscall"

const canFreeInSteps = true

// lastReference reports whether the file has no name and is not open elsewhere, in any process.
// Only then does the kernel grant a write lease.
func (f osFile) lastReference() bool {
	lease := func(kind uintptr) bool {
		_, _, errno := syscall.Syscall(syscall.SYS_FCNTL, f.Fd(), syscall.F_SETLEASE, kind)
		return errno == 0
	}
	var info syscall.Stat_t
	return syscall.Fstat(int(f.Fd()), &info) == nil && info.Nlink == 0 && lease(syscall.F_WRLCK) && lease(syscall.F_UNLCK)
}
