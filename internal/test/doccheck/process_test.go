package doccheck

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A process is a running program from a page.
type process struct {
	cmd            *exec.Cmd
	stdout, stderr output
}

// output is a buffer that can be read while a process writes to it.
type output struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (o *output) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.buf.Write(b)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.buf.String()
}

func start(t *testing.T, binary string, p program, dir string, args ...string) *process {
	if p.interrupt && runtime.GOOS == "windows" {
		t.Skip("Windows cannot send an interrupt to a process")
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	proc := &process{cmd: exec.CommandContext(ctx, binary, args...)}
	proc.cmd.Dir, proc.cmd.Stdout, proc.cmd.Stderr = dir, &proc.stdout, &proc.stderr
	proc.cmd.Env = append(proc.cmd.Environ(), "DOCCHECK_PROGRAM="+p.pkg)
	t.Cleanup(func() {
		cancel()
		_ = proc.cmd.Wait() // the process was killed, or has been waited for
		if t.Failed() {
			t.Logf("%s %v\nstdout:\n%s\nstderr:\n%s", p.pkg, args, &proc.stdout, &proc.stderr)
		}
	})
	require.NoError(t, proc.cmd.Start())
	return proc
}

func (p *process) wait(t *testing.T) {
	t.Helper()
	require.NoError(t, p.cmd.Wait())
}

func (p *process) interrupt(t *testing.T) {
	t.Helper()
	require.NoError(t, p.cmd.Process.Signal(os.Interrupt))
	p.wait(t)
}

func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	require.Eventually(t, done, patience, 20*time.Millisecond, "waiting for %s", what)
}
