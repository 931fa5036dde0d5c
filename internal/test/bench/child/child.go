// Package child runs the processes of a benchmark and exchanges JSON values with them.
package child

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
)

// variable marks a process as a child.
const variable = "BENCHMARK_CHILD"

// Process is a running child. It is killed when its parent ends.
type Process struct {
	name string
	cmd  *exec.Cmd
	in   *json.Encoder
	out  *json.Decoder
}

// Start runs program, or a copy of this one if program is "", with GOMAXPROCS set to procs.
func Start(ctx context.Context, name, program string, procs int) (p *Process, err error) {
	if program == "" {
		if program, err = os.Executable(); err != nil {
			return nil, err
		}
	}
	cmd := exec.CommandContext(ctx, program)
	cmd.Env = append(os.Environ(), variable+"="+name, fmt.Sprint("GOMAXPROCS=", procs))
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	return &Process{name: name, cmd: cmd, in: json.NewEncoder(in), out: json.NewDecoder(out)}, nil
}

// Kill sends SIGKILL.
func (p *Process) Kill() { _ = p.cmd.Process.Kill() } // it may have ended already

// Stop kills the process and waits for it.
func (p *Process) Stop() {
	p.Kill()
	_ = p.cmd.Wait() // it reports the kill
}

// Send gives the child a value, which it gets from [Orders].
func Send[T any](p *Process, v T) error {
	if err := p.in.Encode(v); err != nil {
		return fmt.Errorf("send to %s: %w", p.name, err)
	}
	return nil
}

// Collect waits for the next value that each child passes to [Report].
func Collect[T any](children []*Process) ([]T, error) {
	all := make([]T, len(children))
	for i, p := range children {
		if err := p.out.Decode(&all[i]); err != nil {
			return nil, fmt.Errorf("no report from %s: %w", p.name, err)
		}
	}
	return all, nil
}

// Is reports whether [Start] has started this process.
func Is() bool { return os.Getenv(variable) != "" }

// Report gives the parent a value.
func Report[T any](v T) error { return json.NewEncoder(os.Stdout).Encode(v) }

// Orders returns the values that the parent sends. The channel is closed when the parent has gone.
func Orders[T any]() <-chan T {
	orders := make(chan T, 1)
	go func() {
		defer close(orders)
		for in := json.NewDecoder(os.Stdin); ; {
			var v T
			if in.Decode(&v) != nil {
				return
			}
			orders <- v
		}
	}()
	return orders
}
