package event

import (
	"syscall"
	"time"
	"unsafe"
)

// Clock reads CLOCK_MONOTONIC. Unlike the monotonic readings of package time, its values can be
// compared between processes.
func Clock() time.Duration {
	const monotonic = 1
	var ts syscall.Timespec
	// It fails only for an unknown clock or a bad pointer.
	_, _, _ = syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, monotonic, uintptr(unsafe.Pointer(&ts)), 0)
	return time.Duration(ts.Nano())
}
