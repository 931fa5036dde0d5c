package main

import (
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// daemon starts a command without a controlling terminal, as a service manager does.
func (s shell) daemon(t *testing.T, args ...string) *process {
	t.Helper()
	cmd := s.command(args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	return start(t, cmd)
}

func awaitWaiters(t *testing.T, c *cluster, name string, want int) {
	t.Helper()
	eventually(t, name+" has its waiters", func() bool {
		info, err := c.node(t).Mutex(name).Info(t.Context())
		require.NoError(t, err)
		return info.Waiting == want
	})
}

func TestLockPassesOnStreamsTokenAndStatus(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c := shared(t)
	script := filepath.Join(t.TempDir(), "script")
	require.NoError(t, os.WriteFile(script, []byte("#!/bin/sh\r\n"), 0o700))
	r := c.pipe(t, "input", "lock", "run/io", "--ttl=1m", "--", "sh", "-c", `cat; printf ' %s' $CLATTER_LOCK $CLATTER_TOKEN "$0"; echo note >&2; exit 42`, "\xff")
	h, err := c.node(t).Mutex("run/io").TryLock(t.Context())
	require.NoError(t, err)
	require.Equal(t, result{"input run/io " + tokenText(h.Token()-1) + " \xff", "note\n", 42}, r)

	require.Contains(t, c.fails(t, exitConflict, "lock", "run/io", "-n", "--", "echo"), "app")
	require.Contains(t, c.fails(t, exitConflict, "lock", "run/io", "--wait=1s", "--timeout=1m", "--", "echo"), "not granted")
	waiter := c.daemon(t, "lock", "run/io", "--ttl=1m", "--", "echo", "ran")
	awaitWaiters(t, c, "run/io", 1)
	r = waiter.stop(t)
	require.Equal(t, 143, r.code)
	require.Empty(t, r.stdout)
	awaitWaiters(t, c, "run/io", 0)

	require.Equal(t, "run/pool#0", c.ok(t, "lock", "run/pool", "--permits=2", "--ttl=1m", "--", "sh", "-c", `printf $CLATTER_LOCK`))
	_, err = c.node(t).Semaphore("run/pool", 2).Acquire(t.Context(), 1)
	require.NoError(t, err)
	require.Contains(t, c.fails(t, exitConflict, "lock", "run/pool", "--permits=3", "--", "echo"), "use --permits 2")
	require.Contains(t, c.fails(t, exitCannotRun, "lock", "run/crlf", "--ttl=1m", "--", script), "CR LF")
}

func TestLockChecksItsCommandLineBeforeConnecting(t *testing.T) {
	t.Parallel()
	var s shell
	require.Contains(t, s.fails(t, exitUsage, "lock", "a", "echo"), "NAME -- COMMAND")
	require.Contains(t, s.fails(t, exitUsage, "elect", "a", "--ttl=10s", "--grace=6s", "--", "echo"), "at least 12s")
	require.Contains(t, s.fails(t, exitCommandMissing, "lock", "a", "--", "no-such-program"), "no-such-program")
}

func TestLockForwardsSignalsAndStopsLeftovers(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c, file := shared(t), filepath.Join(t.TempDir(), "lock")
	p := c.daemon(t, "lock", "run/signals", "--ttl=1m", "--", "sh", "-c",
		`trap 'echo reloaded' USR1; trap 'exit 7' TERM; sleep 300 & echo ready; wait; wait`)
	p.await(t, "ready")
	require.NoError(t, p.Signal(syscall.SIGUSR1))
	p.await(t, "reloaded")
	require.Equal(t, 7, p.stop(t).code)

	first := c.daemon(t, "lock", "run/signals", "-n", "--ttl=1m", "--grace=200ms", "--", "sh", "-c",
		`exec 9>"$0"; flock 9; trap '' TERM; setsid -f sleep 300; kill -KILL $$`, file)
	require.Equal(t, 137, first.wait(t).code)
	requireNoProcessHolds(t, file)
}

func requireNoProcessHolds(t *testing.T, file string) {
	t.Helper()
	f, err := os.Open(file)
	require.NoError(t, err)
	require.NoError(t, syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB))
	require.NoError(t, syscall.Flock(int(f.Fd()), syscall.LOCK_UN))
	require.NoError(t, f.Close())
}

func TestLockLeavesTheTerminalToItsCommand(t *testing.T) {
	t.Parallel()
	p, keyboard := shared(t).onTerminal(t, "lock", "run/tty", "--ttl=1m", "--", "sh", "-c", `trap 'exit 9' INT; read word; echo "got $word"; read word`)
	_, err := io.WriteString(keyboard, "hello\n")
	require.NoError(t, err)
	p.await(t, "got hello")
	eventually(t, "Ctrl-C ends the command", func() bool {
		_, _ = io.WriteString(keyboard, "\x03") // the terminal closes when it does
		return p.Exited()
	})
	require.Equal(t, 9, p.wait(t).code)
}

// stubborn is a program whose processes survive SIGTERM. Each of them keeps the file "lock" locked
// for as long as it lives. $0 is a directory, and $1 starts one child.
const stubborn = `cd "$0"; exec 9>lock; flock 9; echo $PPID >guard
trap '' TERM; sleep 300 & $1 sleep 300 &
trap ': >term' TERM; echo ready; wait; wait; wait`

// The faults run at the same time, because most take a whole lease.
func TestCommandsNeverOverlapAfterALostLease(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c, isolated := newCluster(t, 1), newCluster(t, 1)
	type victim struct {
		*process
		name, dir string
		guard     int
		next      *process
	}
	send := func(s syscall.Signal, pids ...int) {
		for _, pid := range pids {
			require.NoError(t, syscall.Kill(pid, s))
		}
	}
	faults := []struct {
		name    string
		inject  func(v *victim)
		code    int  // of clatter; -1 if it is killed
		warned  bool // the program gets SIGTERM first
		inGroup bool // only the process group can be killed
	}{
		{name: "cut off", code: exitLeaseLost, warned: true, inject: func(*victim) { send(syscall.SIGSTOP, isolated.agents[0].Cmd.Process.Pid) }},
		{name: "frozen", code: exitLeaseLost, warned: true, inject: func(v *victim) { send(syscall.SIGSTOP, v.Cmd.Process.Pid) }},
		{name: "killed", code: -1, warned: true, inject: func(v *victim) { send(syscall.SIGKILL, -v.Cmd.Process.Pid) }},
		{name: "guard killed", code: exitError, inject: func(v *victim) { send(syscall.SIGKILL, v.guard) }},
		{name: "both killed", code: -1, inGroup: true, inject: func(v *victim) {
			send(syscall.SIGSTOP, v.Cmd.Process.Pid)
			send(syscall.SIGKILL, v.guard, v.Cmd.Process.Pid)
		}},
		{name: "revoked", code: exitLeaseLost, warned: true, inject: func(v *victim) { c.ok(t, "locks", "revoke", v.name, "--yes") }},
		{name: "session closed", code: exitLeaseLost, warned: true, inject: func(v *victim) {
			info, err := c.node(t).Mutex(v.name).Info(t.Context())
			require.NoError(t, err)
			c.ok(t, "sessions", "close", info.Holders[0].Session.String(), "--yes")
		}},
	}
	var victims []*victim
	for _, f := range faults {
		v, on, escape := &victim{name: "overlap/" + f.name, dir: t.TempDir()}, c, "setsid -f"
		if f.name == "cut off" {
			on = isolated
		}
		if f.inGroup {
			escape = "env"
		}
		v.process = on.daemon(t, "lock", v.name, "--ttl=12s", "--grace=3s", "--", "sh", "-c", stubborn, v.dir, escape)
		v.await(t, "ready")
		pid, err := os.ReadFile(filepath.Join(v.dir, "guard"))
		require.NoError(t, err)
		v.guard, err = strconv.Atoi(strings.TrimSpace(string(pid)))
		require.NoError(t, err)
		if on == c {
			v.next = c.daemon(t, "lock", v.name, "--ttl=1m", "--", "flock", "-n", filepath.Join(v.dir, "lock"), "echo", "alone")
			awaitWaiters(t, c, v.name, 1)
		}
		f.inject(v)
		victims = append(victims, v)
	}
	for i, f := range faults {
		v := victims[i]
		if v.next != nil {
			require.Equal(t, result{stdout: "alone\n"}, v.next.wait(t), f.name)
		}
		_ = v.Signal(syscall.SIGCONT) // most have ended
		r := v.wait(t)
		require.Equal(t, f.code, r.code, "%s: %s", f.name, r.stderr)
		requireNoProcessHolds(t, filepath.Join(v.dir, "lock"))
		if f.warned {
			require.FileExists(t, filepath.Join(v.dir, "term"), f.name)
		}
	}
}

func TestElectFollowsATransferAndCampaignsAgain(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c := shared(t)
	campaign := func(value string) *process {
		return c.daemon(t, "elect", "run/boss", "--value", value, "--restart", "--ttl=1m", "--", "sh", "-c", `echo "$CLATTER_ELECTION $CLATTER_TOKEN."; exec sleep 300`)
	}
	var e election.Info
	awaitCandidate := func() {
		eventually(t, "a candidate waits", func() bool {
			e, _ = findElection(t.Context(), c.node(t), "run/boss")
			return e.Waiting == 1
		})
	}
	first := campaign("first\x1b[2J")
	first.await(t, "run/boss")
	second := campaign("second")
	awaitCandidate()
	epoch := e.Epoch
	first.await(t, "run/boss "+tokenText(epoch)+".")
	require.Contains(t, c.ok(t, "elections"), `first\x1b[2J`)
	require.Contains(t, c.ok(t, "elections", "show", "run/boss"), e.Candidates[0].Node)
	c.fails(t, exitNotFound, "elections", "show", "run/bo")

	c.ok(t, "elections", "transfer", "run/boss", e.Candidates[0].Node, "--yes")
	second.await(t, "run/boss "+tokenText(epoch+1)+".")
	first.await(t, "waiting for it again")
	awaitCandidate()
	require.Equal(t, 143, second.stop(t).code)
	first.await(t, "run/boss "+tokenText(epoch+2)+".")
	require.Equal(t, 143, first.stop(t).code)
}

func TestDestructiveCommandsAskAndValuesStayTextOnATerminal(t *testing.T) {
	t.Parallel()
	c := shared(t)
	store := c.node(t).KV("tty/")
	_, err := store.Put(t.Context(), "a", []byte("one\x1b[2J\r\ntwo\u009b"+strings.Repeat("x", 5000)+"end"))
	require.NoError(t, err)
	p, _ := c.onTerminal(t, "kv", "get", "tty/a")
	require.Equal(t, `one\x1b[2J\r`+"\r\n"+`two\u009b`+strings.Repeat("x", 5000)+"end\r\n", p.wait(t).stdout)

	p, keyboard := c.onTerminal(t, "kv", "del", "--prefix", "tty/")
	p.await(t, `Delete 1 key with the prefix "tty/"?`)
	_, err = store.Put(t.Context(), "later", nil)
	require.NoError(t, err)
	_, err = io.WriteString(keyboard, "y\n")
	require.NoError(t, err)
	require.Equal(t, exitOK, p.wait(t).code)
	left, err := listAll(store.Scan(t.Context(), ""))
	require.NoError(t, err)
	require.Len(t, left, 1)
	require.Equal(t, "later", left[0].Key)
}
