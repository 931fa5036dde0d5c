package doccheck

import (
	"os/exec"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/proc"
)

// start runs a program from a page.
func start(t *testing.T, binary string, p program, dir string, args ...string) *proc.Process {
	if p.interrupt && runtime.GOOS == "windows" {
		t.Skip("Windows cannot send an interrupt to a process")
	}
	cmd := exec.Command(binary, args...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), "DOCCHECK_PROGRAM="+p.pkg)
	return proc.Start(t, cmd)
}

func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	require.Eventually(t, done, patience, 20*time.Millisecond, "waiting for %s", what)
}
