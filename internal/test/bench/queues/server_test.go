package peers

import (
	"bytes"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

const host = "127.0.0.1"

// ports returns n different ports that were free for both TCP and UDP.
func ports(b *testing.B, n int) (free []int) {
	for len(free) < n {
		tcp, err := net.Listen("tcp", host+":0")
		require.NoError(b, err)
		defer tcp.Close() // held to the end, or it might be given out again
		if udp, err := net.ListenPacket("udp", tcp.Addr().String()); err == nil {
			require.NoError(b, udp.Close())
			free = append(free, tcp.Addr().(*net.TCPAddr).Port)
		}
	}
	return free
}

// command finds a program in PATH, or where Debian keeps those of PostgreSQL, or else skips b.
func command(b *testing.B, name string, args ...string) *exec.Cmd {
	debian, _ := filepath.Glob("/usr/lib/postgresql/*/bin/" + name)
	for _, path := range append([]string{name}, debian...) {
		if cmd := exec.Command(path, args...); cmd.Err == nil {
			// A benchmark that is killed runs no cleanup.
			cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGINT}
			return cmd
		}
	}
	b.Skipf("%s is not installed", name)
	return nil
}

// serve runs a server for as long as b, and shows what it said if b fails.
func serve(b *testing.B, cmd *exec.Cmd) {
	var said bytes.Buffer
	cmd.Stdout, cmd.Stderr = &said, &said
	require.NoError(b, cmd.Start())
	b.Cleanup(func() {
		_ = cmd.Process.Signal(os.Interrupt) // if it has ended already, Wait says why
		if err := cmd.Wait(); err != nil || b.Failed() {
			b.Errorf("%s: %v\n%s", cmd.Path, cmd.ProcessState, &said)
		}
	})
}
