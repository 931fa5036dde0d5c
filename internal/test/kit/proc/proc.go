// Package proc builds and runs programs for tests that need real processes.
//
//	p := proc.Start(t, exec.Command(program, "-listen", proc.FreeAddrs(t, 1)[0]))
//	require.NoError(t, p.Await("ready"))
//	require.NoError(t, p.Stop(syscall.SIGTERM))
//
// On Linux, the kernel kills these processes when the test binary dies, as it does on a timeout.
package proc

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"
)

// Patience limits every wait. It only ends a test that hangs.
const Patience = 4 * time.Minute

// The errors of a wait.
var (
	ErrExited  = errors.New("the process has exited")
	ErrTimeout = errors.New("no result after " + Patience.String())
)

// A Process is one run of a program. Its methods may be called concurrently, except for Line.
type Process struct {
	// Cmd is the command. Use the methods of Process instead of Cmd.Wait.
	Cmd *exec.Cmd
	// Stdout and Stderr collect the streams that the command does not direct elsewhere.
	Stdout, Stderr Output

	read   int // how many bytes of Stdout Line has returned
	exited chan struct{}
	err    error // of Cmd.Wait; it is set before exited is closed
}

// Start starts cmd and kills it at the end of the test. If the test has failed, it logs the output.
func Start(t testing.TB, cmd *exec.Cmd) *Process {
	t.Helper()
	return StartOnTerminal(t, cmd, nil)
}

// StartOnTerminal is Start for a command that writes to a pseudo-terminal. Stdout collects what is read
// from its master, and the process counts as exited only when that has ended.
func StartOnTerminal(t testing.TB, cmd *exec.Cmd, master io.Reader) *Process {
	t.Helper()
	p, err := launch(cmd, master)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			t.Logf("%v%s", cmd, p.transcript())
		}
	})
	return p
}

// Launch starts cmd for a caller that has no test, or that outlives it. The caller ends the process.
// To write to the process, call cmd.StdinPipe first.
func Launch(cmd *exec.Cmd) (*Process, error) { return launch(cmd, nil) }

func launch(cmd *exec.Cmd, master io.Reader) (*Process, error) {
	p := &Process{Cmd: cmd, exited: make(chan struct{})}
	if cmd.Stdout == nil {
		cmd.Stdout = &p.Stdout
	}
	if cmd.Stderr == nil {
		cmd.Stderr = &p.Stderr
	}
	cmd.WaitDelay = 5 * time.Second // a child of the process may have inherited the pipes
	dieWithParent(cmd)

	started := make(chan error)
	go func() {
		// The kernel kills the process when the thread that started it ends, so keep the thread.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()

		err := cmd.Start()
		started <- err
		if err != nil {
			return
		}

		if master != nil {
			_, _ = io.Copy(&p.Stdout, master) // it ends with EIO when the last process closes the terminal
		}
		p.err = cmd.Wait()
		close(p.exited)
	}()

	if err := <-started; err != nil {
		return nil, fmt.Errorf("start %v: %w", cmd, err)
	}
	return p, nil
}

// Done is closed when the process has exited and its output is complete.
func (p *Process) Done() <-chan struct{} { return p.exited }

// Exited reports whether Done is closed.
func (p *Process) Exited() bool {
	select {
	case <-p.exited:
		return true
	default:
		return false
	}
}

// NeedSignals skips the rest of the test on Windows. Call it just before the first signal other than
// [os.Kill], so that the earlier checks run there too.
func NeedSignals(t testing.TB) {
	t.Helper()
	if runtime.GOOS == "windows" {
		t.Skip("the rest of the test sends a signal, and Windows can only kill a process")
	}
}

// Signal sends a signal. It fails if the process has exited.
func (p *Process) Signal(s os.Signal) error {
	if err := p.Cmd.Process.Signal(s); err != nil {
		return fmt.Errorf("send the signal %q to %v: %w", s, p.Cmd, err)
	}
	return nil
}

// Wait waits for the exit. It returns the error of [exec.Cmd.Wait], or ErrTimeout.
func (p *Process) Wait() error {
	select {
	case <-p.exited:
		return p.err
	case <-time.After(Patience):
		return fmt.Errorf("wait for the exit of %v: %w", p.Cmd, ErrTimeout)
	}
}

// Stop sends a signal and waits for the exit. It returns nil only for the exit code 0.
func (p *Process) Stop(s os.Signal) error {
	if err := p.Signal(s); err != nil {
		return err
	}
	return p.Wait()
}

// Kill kills the process, if it still runs, and waits for the exit.
func (p *Process) Kill() {
	_ = p.Cmd.Process.Kill() // it fails if the process has exited
	<-p.exited
}

// Line waits for the next complete line of Stdout, and returns it without its line ending. After the
// last line it returns ErrExited.
func (p *Process) Line() (line string, err error) {
	err = p.until("the next line", func() (complete bool) {
		line, _, complete = strings.Cut(p.Stdout.String()[p.read:], "\n")
		return complete
	})
	if err != nil {
		return "", err
	}
	p.read += len(line) + 1
	return strings.TrimSuffix(line, "\r"), nil
}

// Await waits until Stdout or Stderr contains text. It returns ErrExited if the process exits without
// having printed it.
func (p *Process) Await(text string) error {
	return p.until(fmt.Sprintf("%q", text), func() bool { return p.Stdout.Count(text)+p.Stderr.Count(text) > 0 })
}

// until waits until found returns true, and calls it again after each write.
func (p *Process) until(what string, found func() bool) error {
	limit := time.NewTimer(Patience)
	defer limit.Stop()
	for {
		// These come before found, so that a write or an exit right after it is not missed.
		exited, stdout, stderr := p.Exited(), p.Stdout.written(), p.Stderr.written()
		switch {
		case found():
			return nil
		case exited:
			return fmt.Errorf("wait for %s from %v: %w (%v)%s", what, p.Cmd, ErrExited, p.Cmd.ProcessState, p.transcript())
		}
		select {
		case <-stdout:
		case <-stderr:
		case <-p.exited:
		case <-limit.C:
			return fmt.Errorf("wait for %s from %v: %w%s", what, p.Cmd, ErrTimeout, p.transcript())
		}
	}
}

func (p *Process) transcript() string {
	return "\nstdout:\n" + p.Stdout.tail() + "\nstderr:\n" + p.Stderr.tail()
}
