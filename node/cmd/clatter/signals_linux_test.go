package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func init() { testPrograms["signals"] = printSignals }

// printSignals prints each signal until SIGUSR2. Signals are passed on in order, so that one ends a test.
func printSignals() {
	if os.Args[1] == "own group" && syscall.Setpgid(0, 0) != nil {
		return
	}
	signals := make(chan os.Signal, 16)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGUSR1, syscall.SIGUSR2)
	fmt.Println("ready")
	for s := range signals {
		if s == syscall.SIGUSR2 {
			time.AfterFunc(100*time.Millisecond, func() { os.Exit(0) }) // the kernel may reorder pending signals
		} else {
			fmt.Println("got", s)
		}
	}
}

func TestASignalReachesTheProgramOnce(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c := shared(t).with("CLATTER_TEST_PROGRAM=signals")
	for name, send := range map[string]func(pid int, keyboard io.Writer) error{
		"keyboard":      func(_ int, keyboard io.Writer) error { _, err := io.WriteString(keyboard, "\x1c"); return err },
		"clatter alone": func(pid int, _ io.Writer) error { return syscall.Kill(pid, syscall.SIGQUIT) },
		"job":           func(pid int, _ io.Writer) error { return syscall.Kill(-pid, syscall.SIGTERM) },
		"job, reload":   func(pid int, _ io.Writer) error { return syscall.Kill(-pid, syscall.SIGUSR1) },
		"every process": func(pid int, _ io.Writer) error { return terminateSession(pid) },
	} {
		for command, group := range map[string]string{"lock": "shared group", "elect": "own group"} {
			t.Run(name+"/"+group, func(t *testing.T) {
				t.Parallel()
				cmd := c.command(command, t.Name(), "--ttl=1m", "--", os.Args[0], group)
				cmd.Stdin = strings.NewReader("yes\n")
				p, keyboard := startOnTerminal(t, cmd)
				p.await(t, "ready")
				require.NoError(t, send(cmd.Process.Pid, keyboard))
				p.await(t, "got")
				require.NoError(t, cmd.Process.Signal(syscall.SIGUSR2))
				require.Equal(t, 1, strings.Count(p.wait(t).stdout, "got"))
			})
		}
	}
}

// terminateSession signals each process in the session of a command that the test has started, as a
// service manager does. The command comes last, so that a slow test does not matter.
func terminateSession(leader int) error {
	entries, err := os.ReadDir("/proc")
	for _, e := range entries {
		pid, _ := strconv.Atoi(e.Name())
		if session, _ := unix.Getsid(pid); pid > 0 && pid != leader && session == leader {
			err = errors.Join(err, syscall.Kill(pid, syscall.SIGTERM))
		}
	}
	return errors.Join(err, syscall.Kill(leader, syscall.SIGTERM))
}

func TestAChildThatOutlivesItsShellIsTerminatedOnce(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	p := shared(t).with("CLATTER_TEST_PROGRAM=signals").daemon(t, "lock", t.Name(), "--ttl=1m", "--grace=2s", "--", "sh", "-c", `"$0" child; :`, os.Args[0])
	p.await(t, "ready")
	require.Equal(t, "ready\ngot terminated\n", p.stop(t).stdout)
}

func TestAnIgnoredInterruptStaysIgnored(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	cmd := shared(t).command("lock", t.Name(), "--ttl=1m", "--", "sh", "-c", "kill -INT $$; echo alive")
	cmd.Path, cmd.Args = "/bin/sh", append([]string{"sh", "-c", `trap '' INT; exec "$0" "$@"`}, cmd.Args...)
	require.Equal(t, "alive\n", start(t, cmd).wait(t).stdout)
}

func TestARevokeGivesTheProgramItsGrace(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c := shared(t)
	p := c.daemon(t, "lock", t.Name(), "--ttl=1m", "--grace=100ms", "--", "sh", "-c", `trap 'sleep 1; echo saved' TERM; echo ready; while :; do sleep 0.1; done`)
	p.await(t, "ready")
	c.ok(t, "locks", "revoke", t.Name(), "--grace=1h", "--yes")
	p.await(t, "saved")
	c.ok(t, "locks", "revoke", t.Name(), "--grace=100ms", "--yes")
	require.Equal(t, exitLeaseLost, p.wait(t).code)
}
