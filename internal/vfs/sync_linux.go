package vfs

import (
	"syscall"
	_ "unsafe" // for go:linkname
)

// fdatasync is syscall.Fdatasync, except that other goroutines get the caller's processor at once.
// An ordinary system call keeps it until the runtime's monitor notices, which takes about as long
// as a sync on a fast disk. With few processors, a log that is always syncing leaves cores idle.
func fdatasync(fd int) error {
	if errno := blockingCall(syscall.SYS_FDATASYNC, uintptr(fd)); errno != 0 {
		return errno
	}
	return nil
}

// blockingCall runs without a processor, so it must neither grow its stack nor be instrumented.
//
//go:nosplit
//go:norace
func blockingCall(trap, arg uintptr) syscall.Errno {
	entersyscallblock()
	_, _, errno := syscall.RawSyscall6(trap, arg, 0, 0, 0, 0, 0)
	exitsyscall()
	return errno
}

// The runtime keeps these two functions and their signatures for outside callers (go.dev/issue/67401).

//go:linkname entersyscallblock runtime.entersyscallblock
func entersyscallblock()

//go:linkname exitsyscall runtime.exitsyscall
func exitsyscall()
