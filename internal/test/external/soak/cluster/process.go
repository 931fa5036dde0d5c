//go:build linux

package cluster

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"github.com/clatter-go/clatter/internal/test/kit/proc"
)

// process is one start of a worker.
type process struct {
	*proc.Process
	name  string
	input io.Writer
}

// startProcess starts cmd with its history and its log in dir.
func startProcess(cmd *exec.Cmd, dir, name string) (*process, error) {
	events, err := os.Create(filepath.Join(dir, name+".jsonl"))
	if err != nil {
		return nil, err
	}
	defer func() { _ = events.Close() }() // the child has its own descriptors
	log, err := os.Create(filepath.Join(dir, name+".log"))
	if err != nil {
		return nil, err
	}
	defer func() { _ = log.Close() }()
	cmd.Stdout, cmd.Stderr = events, log
	p := &process{name: name}
	if p.input, err = cmd.StdinPipe(); err != nil {
		return nil, err
	}
	if p.Process, err = proc.Launch(cmd); err != nil {
		return nil, err
	}
	return p, nil
}

// alive returns an error if the process has exited.
func (p *process) alive() error {
	if p.Exited() {
		return fmt.Errorf("%s has exited (%v): see %[1]s.log", p.name, p.Cmd.ProcessState)
	}
	return nil
}

func (p *process) signal(s syscall.Signal) error {
	if err := p.alive(); err != nil {
		return err
	}
	return p.Signal(s)
}

// wait waits for the exit that s causes. After SIGTERM that must be a clean one.
func (p *process) wait(s syscall.Signal) error {
	switch err := p.Wait(); {
	case errors.Is(err, proc.ErrTimeout):
		return fmt.Errorf("%s after the signal %q: %w", p.name, s, err)
	case err != nil && s == syscall.SIGTERM:
		return p.alive()
	}
	return nil
}

// close ends the process, if it still runs, and leaves its goroutine stacks in its log.
func (p *process) close() {
	if p.Signal(syscall.SIGCONT) == nil {
		_ = p.Stop(syscall.SIGQUIT) // the exit code reports the signal
	}
	p.Kill()
}
