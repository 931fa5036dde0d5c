package main

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/clatter-go/clatter/internal/test/kit/proc"
)

// onTerminal starts a command with a pseudo-terminal of 100 by 30 as its three streams. The screen
// is collected in the process's stdout, and what is written to keyboard is typed.
func (s shell) onTerminal(t *testing.T, args ...string) (p *process, keyboard io.Writer) {
	t.Helper()
	return startOnTerminal(t, s.command(args...))
}

// startOnTerminal is onTerminal for a command that may have its own input.
func startOnTerminal(t *testing.T, cmd *exec.Cmd) (p *process, keyboard io.Writer) {
	t.Helper()
	master, tty := openTerminal(t)

	if cmd.Stdout, cmd.Stderr = tty, tty; cmd.Stdin == nil {
		cmd.Stdin = tty
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true, Ctty: 1}
	p = &process{proc.StartOnTerminal(t, cmd, master)}
	require.NoError(t, tty.Close())
	return p, master
}

// openTerminal returns both ends of a pseudo-terminal of 100 by 30. The caller closes tty.
func openTerminal(t *testing.T) (master, tty *os.File) {
	t.Helper()
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	require.NoError(t, err)
	master = os.NewFile(uintptr(fd), "/dev/ptmx")
	t.Cleanup(func() { require.NoError(t, master.Close()) })
	require.NoError(t, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	require.NoError(t, unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Col: 100, Row: 30}))
	number, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	require.NoError(t, err)
	tty, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	return master, tty
}
