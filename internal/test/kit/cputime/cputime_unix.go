//go:build unix

package cputime

import (
	"syscall"
	"testing"
	"time"
)

// Used returns the user and system time of this process.
func Used(t testing.TB) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		t.Fatalf("read the processor time: %v", err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
