package main

import (
	"encoding/json"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func TestLockOutlivingAnAgentInMemoryOverlapsNoOther(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	s := shell{}.with("CLATTER_SECRET="+testSecret, "CLATTER_TIMEOUT="+patience.String())
	agentAt := func(addr string) *agentProcess {
		agent := &agentProcess{process: s.start(t, "agent", "-o=json", "--listen", addr)}
		line, err := agent.Line()
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal([]byte(line), agent), "%s", &agent.Stderr)
		return agent
	}

	// The first process only chooses the port: a node with a random one promises whole leases.
	agent := agentAt("127.0.77.1:0") // no other test takes ports at this address
	agent.Kill()
	agent = agentAt(agent.Addr)
	callers, file := s.with("CLATTER_ADDR="+agent.Addr), filepath.Join(t.TempDir(), "lock")
	first := callers.daemon(t, "lock", "migrate", "--ttl=1h", "--grace=1m", "--", "sh", "-c",
		`exec 9>"$0"; flock 9; trap '' TERM; echo running; sleep 300`, file)
	first.await(t, "running")

	agent.Kill()
	agentAt(agent.Addr)
	callers.ok(t, "lock", "migrate", "--no-wait", "--", "flock", "--nonblock", file, "true")
	r := first.wait(t)
	require.Equal(t, exitLeaseLost, r.code)
	require.Contains(t, r.stderr, "--grace is cut to 1s")

	// A holder that is paused for longer than its short lease does not keep the lock for the hour.
	paused := callers.daemon(t, "lock", "migrate", "--ttl=1h", "--", "sh", "-c",
		`exec 9>"$0"; flock 9; echo running; sleep 300`, file)
	paused.await(t, "running")
	require.NoError(t, paused.Signal(syscall.SIGSTOP))
	require.NoError(t, exec.CommandContext(t.Context(), "flock", file, "sleep", "1").Run(), "the guard stops the command")
	require.NoError(t, paused.Signal(syscall.SIGCONT))
	require.Equal(t, exitLeaseLost, paused.wait(t).code)
	callers.ok(t, "lock", "migrate", "--wait", patience.String(), "--", "true")
}
