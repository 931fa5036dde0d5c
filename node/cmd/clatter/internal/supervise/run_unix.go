//go:build unix

package supervise

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Run runs the program, and returns when it and its descendants have ended. It starts this
// executable with guardArg and one more argument, and that process must call [Guard].
func Run(c *Command, guardArg string) (Result, error) {
	seen := startWitnesses(terminalGroup()) // first, so that they are not in the tree
	defer seen.stop()
	// If the guard dies, its descendants become this process's.
	fallback, err := newTree()
	if err != nil {
		return Result{}, err
	}
	guard, conn, err := startGuard(c.Env, guardArg)
	if err != nil {
		return Result{}, fmt.Errorf("start the guard process: %w", err)
	}
	defer func() { _ = conn.Close() }()

	p := plan{Path: []byte(c.Path), Grace: c.Grace, Deadline: c.deadline(), Group: seen.group}
	for _, arg := range c.Args {
		p.Args = append(p.Args, []byte(arg))
	}
	out, in := json.NewEncoder(conn), json.NewDecoder(conn)
	_ = out.Encode(&p) // writes fail if the guard has died, and then so do reads
	var sending sync.Mutex
	write := func(o order) {
		sending.Lock()
		defer sending.Unlock()
		_ = out.Encode(o)
	}
	signals := make(chan order, maxSignals) // they wait for the witnesses, and renewals must not
	send := func(o order) {
		if o.Signal == 0 {
			write(o)
		} else if len(signals) < cap(signals) {
			signals <- o
		}
	}
	done := make(chan struct{})
	var relay sync.WaitGroup
	relay.Go(func() { seen.annotate(signals, write, done) })
	frozen := false // the guard was still there after the deadline
	relay.Go(func() { c.relay(p.Deadline, send, func() { frozen, _ = true, guard.Process.Kill() }, done) })

	var r report
	for !r.Done && in.Decode(&r) == nil {
		fallback.group = r.Group
	}
	close(done)
	relay.Wait()
	died := guard.Wait()
	switch {
	case !r.Done:
		fallback.killAll()
		if frozen {
			return Result{Code: 128 + int(syscall.SIGKILL), Stopped: true}, nil
		}
		return Result{}, fmt.Errorf("the guard process died (%v), so the command was killed", died)
	case r.Err != "":
		return Result{}, &StartError{r.Err}
	}
	return r.Result, nil
}

func startGuard(env []string, guardArg string) (*exec.Cmd, *os.File, error) {
	path, err := executable()
	if err != nil {
		return nil, nil, err
	}
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err != nil {
		return nil, nil, err
	}
	// The guard inherits its end under the same number. ExtraFiles would replace a descriptor 3 that
	// the shell has opened for the program.
	unix.CloseOnExec(fds[0])
	ours, theirs := os.NewFile(uintptr(fds[0]), "guard"), os.NewFile(uintptr(fds[1]), "guard")
	defer func() { _ = theirs.Close() }()
	guard := &exec.Cmd{
		Path: path, Args: []string{os.Args[0], guardArg, strconv.Itoa(fds[1])}, Env: env,
		Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr,
		SysProcAttr: &syscall.SysProcAttr{Setpgid: true}, // out of reach of Ctrl-Z and of a kill of the job
	}
	if err := guard.Start(); err != nil {
		return nil, nil, errors.Join(err, ours.Close())
	}
	return guard, ours, nil
}

// terminalGroup returns this process's group if it has a controlling terminal, and otherwise 0.
// A program can read the terminal only from there.
func terminalGroup() int {
	tty, err := os.Open("/dev/tty")
	if err != nil {
		return 0
	}
	_ = tty.Close()
	group, _ := unix.Getpgid(0) // it cannot fail for the caller
	return group
}

// clock is the same in all processes, and counts suspends on Linux and macOS.
func clock() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(clockID, &now) // it fails only for an unknown clock
	return time.Duration(now.Nano())
}
