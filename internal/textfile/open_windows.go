package textfile

import (
	"errors"
	"os"
	"syscall"
	"time"
)

const (
	errSharing = syscall.Errno(32) // ERROR_SHARING_VIOLATION

	// scannerPatience is far more than a scanner needs for a file of settings. It is short because the
	// wait cannot be cancelled.
	scannerPatience = 10 * time.Second
)

// open waits while another program, such as a virus scanner, has the file open without sharing it.
func open(path string) (*os.File, error) {
	for until := time.Now().Add(scannerPatience); ; time.Sleep(50 * time.Millisecond) {
		f, err := os.Open(path)
		if !errors.Is(err, errSharing) || time.Now().After(until) {
			return f, err
		}
	}
}
