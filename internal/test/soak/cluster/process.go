//go:build linux

package cluster

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"
)

// process is one start of a worker.
type process struct {
	name   string
	cmd    *exec.Cmd
	input  io.Writer
	exited chan struct{}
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
	p := &process{name: name, cmd: cmd, exited: make(chan struct{})}
	if p.input, err = cmd.StdinPipe(); err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", name, err)
	}
	go func() {
		defer close(p.exited)
		_ = cmd.Wait() // ProcessState has the result
	}()
	return p, nil
}

// alive returns an error if the process has exited.
func (p *process) alive() error {
	select {
	case <-p.exited:
		return fmt.Errorf("%s has exited (%v): see %[1]s.log", p.name, p.cmd.ProcessState)
	default:
		return nil
	}
}

func (p *process) signal(s syscall.Signal) error {
	if err := p.alive(); err != nil {
		return err
	}
	return p.cmd.Process.Signal(s)
}

// wait waits for the exit that s causes. After SIGTERM that must be a clean one.
func (p *process) wait(s syscall.Signal) error {
	select {
	case <-p.exited:
	case <-time.After(patience):
		return fmt.Errorf("%s still runs %v after the signal %q", p.name, patience, s)
	}
	if s == syscall.SIGTERM && !p.cmd.ProcessState.Success() {
		return p.alive()
	}
	return nil
}

// close ends the process, if it still runs, and leaves its goroutine stacks in its log.
func (p *process) close() {
	if p.signal(syscall.SIGCONT) != nil || p.signal(syscall.SIGQUIT) != nil || p.wait(syscall.SIGQUIT) != nil {
		_ = p.cmd.Process.Kill() // it fails if the process has exited
	}
	<-p.exited
}
