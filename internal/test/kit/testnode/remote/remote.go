// Package remote runs the program testnode and sends it commands. The documentation of testnode lists
// the commands and their answers.
package remote

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/proc"
)

// Package is testnode, for [proc.Build].
const Package = "internal/test/kit/testnode"

// silence is longer than a start and a few commands that wait for each other may take.
const silence = 5 * time.Minute

// Settings are the argument of testnode. Most are the fields of node.Config with these names.
type Settings struct {
	Name, Dir, Listen, SecretFile string
	Join                          []string
	Expect, Voters                int
	NonVoter                      bool
	SessionTTL                    time.Duration

	ShortLog bool          // take snapshots often, and keep little of the Raft log
	Timeout  time.Duration // of each command; the default is one minute
}

// A Node is one testnode over all its restarts. Any number of commands can be under way at once.
type Node struct {
	Settings             // they apply from the next Start
	Log      proc.Output // of all its runs

	t       testing.TB
	program string

	mu      sync.Mutex
	process *proc.Process
	input   io.WriteCloser
	drained chan struct{}          // closed when the last answer of process was delivered
	ending  bool                   // the test has ended the process
	waiting map[string]chan string // by tag; nil while no process answers
	count   int
}

// New returns a node that is not started yet. It is killed at the end of the test, which fails if the
// process exits by itself.
func New(t testing.TB, program string, s Settings) *Node {
	n := &Node{Settings: s, t: t, program: program}
	t.Cleanup(func() {
		n.Kill()
		if t.Failed() {
			t.Logf("log of %s:\n%s", n.Name, &n.Log)
		}
	})
	return n
}

// Start starts the process, and does not wait for it.
func (n *Node) Start() {
	n.t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	settings, err := json.Marshal(n.Settings)
	require.NoError(n.t, err)
	cmd := exec.Command(n.program, string(settings))
	cmd.Stderr = &n.Log
	n.input, err = cmd.StdinPipe()
	require.NoError(n.t, err)
	n.process, err = proc.Launch(cmd)
	require.NoError(n.t, err)
	n.drained, n.waiting, n.ending = make(chan struct{}), map[string]chan string{}, false
	go n.deliver(n.process) // Kill waits for it
}

// deliver passes each answer to its caller, until the process has exited.
func (n *Node) deliver(p *proc.Process) {
	for line, err := p.Line(); !errors.Is(err, proc.ErrExited); line, err = p.Line() {
		tag, answer, _ := strings.Cut(line, " ")
		n.mu.Lock()
		if caller := n.waiting[tag]; caller != nil {
			caller <- strings.TrimSpace(answer)
			delete(n.waiting, tag)
		}
		n.mu.Unlock()
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.ending {
		n.t.Errorf("%s has exited by itself: %v", n.Name, p.Cmd.ProcessState)
	}
	for _, caller := range n.waiting {
		caller <- "unknown"
	}
	n.waiting = nil
	close(n.drained)
}

// Ask sends a command and returns its answer. That is "unknown" if the process is killed meanwhile, and
// "fail: not running" if the command was not sent. A process that stays silent fails the test, and
// leaves its goroutine stacks in the log.
func (n *Node) Ask(format string, args ...any) string {
	command, answer := fmt.Sprintf(format, args...), make(chan string, 1)
	p, sent := n.send(command, answer)
	if !sent {
		return "fail: not running"
	}
	silent := time.AfterFunc(silence, func() {
		n.t.Errorf("%s does not answer %q", n.Name, command)
		_ = p.Signal(syscall.SIGQUIT) // it may have exited just now
	})
	defer silent.Stop()
	return <-answer
}

func (n *Node) send(command string, answer chan string) (_ *proc.Process, sent bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.waiting == nil {
		return nil, false
	}
	n.count++
	tag := fmt.Sprint("@", n.count)
	if _, err := fmt.Fprintln(n.input, tag, command); err != nil {
		return nil, false
	}
	n.waiting[tag] = answer
	return n.process, true
}

// Signal sends a signal that does not end the process, such as SIGSTOP.
func (n *Node) Signal(s syscall.Signal) {
	n.t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	require.NoError(n.t, n.process.Signal(s))
}

// Kill kills the process, if it runs, and waits for its exit.
func (n *Node) Kill() {
	if p, _, drained := n.expectExit(); p != nil {
		p.Kill()
		<-drained
	}
}

// Exit closes the input of the process, which then closes its node. It returns nil for the exit code 0.
func (n *Node) Exit() error {
	p, input, drained := n.expectExit()
	if err := errors.Join(input.Close(), p.Wait()); err != nil {
		return fmt.Errorf("end %s: %w", n.Name, err)
	}
	<-drained
	return nil
}

func (n *Node) expectExit() (*proc.Process, io.Closer, <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.ending = true
	return n.process, n.input, n.drained
}
