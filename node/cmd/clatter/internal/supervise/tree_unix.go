//go:build unix

package supervise

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// process is a row of the system's process table.
type process struct {
	id
	parent, group int
}

// id tells a process from a later one with the same number.
type id struct {
	pid     int
	started int64
}

// tree is the descendants of this process.
type tree struct {
	group   int         // the program's own process group; 0 if it shares the terminal's
	foreign map[id]bool // children from before, which a shell leaves to the program that it execs
	known   map[id]bool // descendants seen so far, for systems where orphans leave the tree

	warned                     []process // by the last forwarded SIGTERM
	warnedAt, startedAt, grace time.Duration

	pid       int      // of the program
	exit      chan int // its status
	reaped    atomic.Bool
	childless atomic.Bool
}

func newTree() (*tree, error) {
	if err := adoptOrphans(); err != nil {
		return nil, fmt.Errorf("keep track of the command's children: %w", err)
	}
	t := &tree{exit: make(chan int, 1)}
	t.members()
	t.foreign, t.known = t.known, nil
	return t, nil
}

func (t *tree) start(p *plan) (err error) {
	args := make([]string, len(p.Args))
	for i, arg := range p.Args {
		args[i] = string(arg)
	}
	t.startedAt, t.grace = clock(), p.Grace
	attr := &syscall.ProcAttr{Env: os.Environ(), Files: []uintptr{0, 1, 2}, Sys: processAttr(p.Group)}
	t.pid, err = syscall.ForkExec(string(p.Path), args, attr)
	if errors.Is(err, syscall.ENOEXEC) { // a script without #!, which shells and execvp run too
		t.pid, err = syscall.ForkExec("/bin/sh", append([]string{"sh", string(p.Path)}, args[1:]...), attr)
	}
	if errors.Is(err, syscall.ENOENT) {
		err = fmt.Errorf("%w (check the interpreter in its #! line, and that its lines do not end in CR LF)", err)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", p.Path, err)
	}
	if p.Group == 0 {
		t.group = t.pid
		killGroupAtExit(t.group)
	}
	go t.reap()
	return nil
}

// reap collects the program and adopted orphans until no child is left.
func (t *tree) reap() {
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, 0, nil)
		switch {
		case errors.Is(err, syscall.EINTR):
		case err != nil:
			t.childless.Store(true)
			return
		case pid != t.pid || t.reaped.Swap(true):
		case status.Signaled():
			t.exit <- 128 + int(status.Signal())
		default:
			t.exit <- status.ExitStatus()
		}
	}
}

// members returns the descendants, parents before their children.
func (t *tree) members() (all []process) {
	children, seen := map[int][]process{}, map[id]bool{}
	add := func(some ...process) {
		for _, p := range some {
			if !seen[p.id] && !t.foreign[p.id] {
				seen[p.id] = true
				all = append(all, p)
			}
		}
	}
	for _, p := range processes() {
		children[p.parent] = append(children[p.parent], p)
		if !adopts && t.known[p.id] {
			add(p)
		}
	}
	add(children[os.Getpid()]...)
	for i := 0; i < len(all); i++ {
		add(children[all[i].pid]...)
	}
	t.known = seen
	return all
}

// track notes the descendants while their parents are alive.
func (t *tree) track() {
	if !adopts {
		t.members()
	}
}

// signal sends s once to every process. Errors mean that a process has ended or belongs to another
// user; the callers wait for the end in either case.
func (t *tree) signal(s syscall.Signal) []process {
	return t.signalExcept(s, func(process) bool { return false })
}

// signalExcept is signal without the processes that have s already.
func (t *tree) signalExcept(s syscall.Signal, has func(process) bool) []process {
	members := t.members() // first, or it would include what the handlers of s start
	targets := members
	if len(members) == 0 { // there may be no process table
		targets = []process{t.program()}
	}
	asGroup := t.group != 0 && !slices.ContainsFunc(targets, has)
	if asGroup {
		_ = syscall.Kill(-t.group, s)
	}
	for _, p := range targets {
		switch {
		case has(p), asGroup && p.group == t.group:
		case len(members) == 0:
			t.signalProgram(s)
		default:
			_ = syscall.Kill(p.pid, s)
		}
	}
	return members
}

func (t *tree) program() process {
	group, _ := unix.Getpgid(t.pid) // it may have ended
	return process{pid: t.pid, group: group}
}

func (t *tree) signalProgram(s syscall.Signal) {
	if t.pid != 0 && !t.reaped.Load() {
		_ = syscall.Kill(t.pid, s)
	}
}

// forward sends a request to exit to every process, and other signals to the program alone: they
// would end children that do not expect them.
// It leaves out the processes that the sender has reached itself.
func (t *tree) forward(o order) {
	has := func(p process) bool {
		return o.At >= t.startedAt && (o.Reached == everyone || (o.Reached != 0 && p.group == o.Reached))
	}
	switch s := o.Signal; {
	case s == syscall.SIGTERM:
		t.warned, t.warnedAt = t.signalExcept(s, has), clock()
	case s == syscall.SIGINT || s == syscall.SIGQUIT:
		t.signalExcept(s, has)
	case !has(t.program()):
		t.signalProgram(s)
	}
}

// terminate sends SIGTERM to the processes that are not already acting on a forwarded one.
func (t *tree) terminate() {
	recent := t.reaped.Load() || clock() < t.warnedAt+t.grace
	t.signalExcept(syscall.SIGTERM, func(p process) bool {
		return recent && slices.ContainsFunc(t.warned, func(w process) bool { return w.id == p.id })
	})
	t.signal(syscall.SIGCONT) // a stopped process cannot handle it
}

func (t *tree) kill() { t.signal(syscall.SIGKILL) }

func (t *tree) empty() bool {
	return t.childless.Load() && (adopts || (len(t.members()) == 0 && !t.groupExists()))
}

func (t *tree) groupExists() bool {
	return t.group != 0 && !errors.Is(syscall.Kill(-t.group, 0), syscall.ESRCH)
}

// killAll kills and collects every process of a tree that was not started here.
func (t *tree) killAll() {
	for ; ; time.Sleep(busyPoll) {
		members := t.signal(syscall.SIGKILL)
		if len(members) == 0 && (adopts || !t.groupExists()) {
			return
		}
		for _, p := range members {
			_, _ = syscall.Wait4(p.pid, nil, syscall.WNOHANG, nil)
		}
	}
}
