//go:build upgrade && unix

package upgradetest

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
)

// process is one node, over all its restarts.
type process struct {
	t        *testing.T
	name     string
	dir, log string
	args     []string

	cmd *exec.Cmd // nil while it is down
	in  io.WriteCloser
	out *bufio.Scanner
}

var portsTaken atomic.Int32

// freeAddr returns a loopback address below the ephemeral ports, so that it stays free while its
// node restarts.
func freeAddr(t *testing.T) string {
	for range 1000 {
		addr := fmt.Sprintf("127.0.0.1:%d", 10000+(os.Getpid()*211+int(portsTaken.Add(1)))%20000)
		if conn, err := net.ListenPacket("udp", addr); err == nil {
			require.NoError(t, conn.Close())
			return addr
		}
	}
	t.Fatal("no free port")
	return ""
}

// startCluster starts one node of each build and waits until all are ready. The first three vote.
func startCluster(t *testing.T, builds []string, flags ...string) []*process {
	root, founders := t.TempDir(), min(3, len(builds))
	var addrs []string
	for range builds {
		addrs = append(addrs, freeAddr(t))
	}
	var all []*process
	for i, build := range builds {
		name := fmt.Sprint("n", i)
		p := &process{t: t, name: name, dir: filepath.Join(root, name), log: filepath.Join(root, name+".log")}
		p.args = append([]string{"-name", name, "-dir", p.dir, "-listen", addrs[i], "-join", strings.Join(addrs[:founders], " ")}, flags...)
		if i < founders {
			p.args = append(p.args, "-expect", fmt.Sprint(founders))
		}
		t.Cleanup(func() {
			p.kill()
			if t.Failed() {
				t.Logf("log of %s:\n%s", name, p.logged())
			}
		})
		require.NoError(t, p.start(build))
		all = append(all, p)
	}
	for _, p := range all {
		p.must("ready")
	}
	return all
}

// start returns the error of node.Start.
func (p *process) start(build string, flags ...string) error {
	logFile, err := os.OpenFile(p.log, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	require.NoError(p.t, err)
	defer func() { require.NoError(p.t, logFile.Close()) }()
	cmd := exec.Command(build, append(flags, p.args...)...)
	cmd.Stderr = logFile
	p.in, err = cmd.StdinPipe()
	require.NoError(p.t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(p.t, err)
	require.NoError(p.t, cmd.Start())
	p.cmd, p.out = cmd, bufio.NewScanner(out)
	if _, err = p.read(); err != nil {
		p.kill()
	}
	return err
}

// restart kills the node if it runs, starts it again and waits until it is ready.
func (p *process) restart(build string, flags ...string) {
	p.t.Helper()
	p.kill()
	require.NoError(p.t, p.start(build, flags...))
	p.must("ready")
}

func (p *process) kill() {
	if p.cmd != nil {
		_ = p.cmd.Process.Kill() // it may have exited already
		_ = p.cmd.Wait()         // reports the signal
		p.cmd = nil
	}
}

func (p *process) leave() {
	p.t.Helper()
	require.NoError(p.t, p.in.Close())
	require.False(p.t, p.out.Scan(), "%s: %s", p.name, p.out.Text())
	require.NoError(p.t, p.cmd.Wait())
	p.cmd = nil
}

var errExited = errors.New("the process has exited")

func (p *process) read() (string, error) {
	if !p.out.Scan() {
		return "", errExited
	}
	if value, ok := strings.CutPrefix(p.out.Text(), "ok "); ok {
		return value, nil
	}
	return "", errors.New(p.out.Text())
}

func (p *process) ask(command string) (string, error) {
	if _, err := fmt.Fprintln(p.in, command); err != nil {
		return "", errExited
	}
	return p.read()
}

func (p *process) must(command string) string {
	p.t.Helper()
	value, err := p.ask(command)
	require.NoError(p.t, err, "%s: %s", p.name, command)
	return value
}

func (p *process) fails(command string) error {
	_, err := p.ask(command)
	return err
}

func (p *process) status() (s node.Status) {
	p.t.Helper()
	require.NoError(p.t, json.Unmarshal([]byte(p.must("status")), &s))
	return s
}

func (p *process) logged() string {
	b, err := os.ReadFile(p.log)
	require.NoError(p.t, err)
	return string(b)
}

// eventually polls on the test's goroutine, so cond may fail the test.
func eventually(t *testing.T, what string, cond func() bool) {
	t.Helper()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for began := time.Now(); !cond(); <-tick.C {
		require.Less(t, time.Since(began), time.Minute, "waiting for: %s", what)
	}
}

// requireAgreement waits until all nodes, which have replicas, have applied the same index, and
// compares their hashes.
func requireAgreement(t *testing.T, all []*process) {
	t.Helper()
	eventually(t, "equal applied indexes", func() bool {
		first := all[0].status()
		for _, p := range all[1:] {
			s := p.status()
			if s.Applied != first.Applied {
				return false
			}
			require.Equal(t, first.Hash, s.Hash, "%s has diverged at index %d", p.name, s.Applied)
		}
		return true
	})
}

func awaitVersion(t *testing.T, all []*process, want int) {
	t.Helper()
	for _, p := range all {
		eventually(t, fmt.Sprint("version ", want, " on ", p.name), func() bool { return p.status().ClusterVersion == want })
	}
}

// snapshot makes the cluster write until each of the nodes has taken a new snapshot.
func snapshot(t *testing.T, all ...*process) {
	t.Helper()
	before := map[*process]string{}
	for _, p := range all {
		before[p] = p.newestSnapshot()
	}
	eventually(t, "new snapshots", func() bool {
		all[0].must("bulk")
		return !slices.ContainsFunc(all, func(p *process) bool { return p.newestSnapshot() == before[p] })
	})
}

func (p *process) newestSnapshot() string {
	names, err := filepath.Glob(filepath.Join(p.dir, "consensus", "raft", "*.snap"))
	require.NoError(p.t, err)
	require.NotEmpty(p.t, names)
	return names[len(names)-1]
}
