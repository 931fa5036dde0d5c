//go:build upgrade && unix

package upgradetest

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/proc"
	"github.com/clatter-go/clatter/node"
)

// process is one agent, over all its restarts. Commands are given as words.
type process struct {
	t         *testing.T
	name, dir string
	index     int // in its cluster
	args      []string

	runs []*proc.Process
	in   io.WriteCloser // of the last run
}

func (p *process) current() *proc.Process { return p.runs[len(p.runs)-1] }

// launch runs a program, and returns the error with which it fails to start.
func (p *process) launch(program string, flags ...string) (err error) {
	cmd := exec.Command(program, append(flags, p.args...)...)
	p.in, err = cmd.StdinPipe()
	require.NoError(p.t, err)
	p.runs = append(p.runs, proc.Start(p.t, cmd))
	if _, err = p.read(); err != nil {
		p.kill()
	}
	return err
}

// start returns the error of node.Start.
func (p *process) start(b *build, flags ...string) error {
	if b.arch != "" {
		return p.launch(*emulator, append([]string{b.agent(p.t)}, flags...)...)
	}
	return p.launch(b.agent(p.t), flags...)
}

// restart kills the node if it runs, starts it again and waits until it is ready.
func (p *process) restart(b *build, flags ...string) {
	p.t.Helper()
	p.kill()
	require.NoError(p.t, p.start(b, flags...))
	p.must("ready")
}

func (p *process) kill() { p.current().Kill() }

func (p *process) leave() {
	p.t.Helper()
	require.NoError(p.t, p.in.Close())
	require.NoError(p.t, p.current().Wait(), "%s leaves", p.name)
}

func (p *process) send(command ...string) {
	_, _ = fmt.Fprintln(p.in, strings.Join(command, " ")) // if the process has exited, read reports why
}

func (p *process) read() (string, error) {
	line, err := p.current().Line()
	if err != nil {
		return "", err
	}
	if value, ok := strings.CutPrefix(line, "ok "); ok {
		return value, nil
	}
	return "", errors.New(line)
}

func (p *process) fails(command ...string) error {
	p.send(command...)
	_, err := p.read()
	return err
}

func (p *process) must(command ...string) string {
	p.t.Helper()
	p.send(command...)
	value, err := p.read()
	require.NoError(p.t, err, "%s: %s", p.name, command)
	return value
}

// answer runs a command and decodes its result.
func answer[T any](p *process, command ...string) (v T) {
	p.t.Helper()
	require.NoError(p.t, json.Unmarshal([]byte(p.must(command...)), &v))
	return v
}

func (p *process) number(command string) int { return answer[int](p, command) }

func (p *process) status() node.Status { return answer[node.Status](p, "status") }

func (p *process) logged() (text string) {
	for _, run := range p.runs {
		text += run.Stderr.String()
	}
	return text
}

// concurrently runs a command on each process, and waits for all of them.
func concurrently(all []*process, command func(*process) []string) {
	all[0].t.Helper()
	for _, p := range all {
		p.send(command(p)...)
	}
	for _, p := range all {
		_, err := p.read()
		require.NoError(p.t, err, "%s: %s", p.name, command(p))
	}
}
