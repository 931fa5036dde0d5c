//go:build unix && !linux

package supervise

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

const (
	clockID = unix.CLOCK_MONOTONIC
	adopts  = false
)

func adoptOrphans() error         { return nil }
func executable() (string, error) { return os.Executable() }
func killGroupAtExit(int)         {}

func processAttr(group int) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pgid: group}
}
