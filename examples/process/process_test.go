package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/proc"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// TestMain lets the test binary be the program as well: the child processes below are
// this binary with the variable set.
func TestMain(m *testing.M) {
	if os.Getenv("CLATTER_EXAMPLE_PROCESS") != "" {
		main()
		os.Exit(0)
	}
	os.Exit(m.Run())
}

// terminals are the processes of one test and what they print.
type terminals struct {
	t     *testing.T
	ctx   context.Context // bounds every wait: minutes, so that it only ends a test that hangs
	dir   string
	addrs map[string]string

	mu    sync.Mutex // guards what follows
	lines []string   // "a holds the lock ...": without the clock, in the order in which they came
	more  chan struct{}
}

func (ts *terminals) start(name string) *proc.Process {
	ts.t.Helper()
	all := ts.addrs["a"] + "," + ts.addrs["b"] + "," + ts.addrs["c"]
	cmd := exec.Command(os.Args[0], "-name", name, "-listen", ts.addrs[name], "-join", all,
		"-dir", filepath.Join(ts.dir, name), "-secret-file", filepath.Join(ts.dir, "secret"))
	cmd.Env = append(os.Environ(), "CLATTER_EXAMPLE_PROCESS=1")
	p := proc.Start(ts.t, cmd)
	var reader sync.WaitGroup
	reader.Go(func() {
		for line, err := p.Line(); err == nil; line, err = p.Line() {
			ts.add(line)
		}
	})
	ts.t.Cleanup(func() {
		p.Kill()
		reader.Wait()
	})
	return p
}

// kill returns when the process is gone, and with it its lock on the data directory.
func (ts *terminals) kill(p *proc.Process) {
	ts.t.Helper()
	require.False(ts.t, p.Exited())
	p.Kill()
}

func (ts *terminals) add(line string) {
	_, text, _ := strings.Cut(line, "  ") // what follows the clock
	ts.mu.Lock()
	defer ts.mu.Unlock()
	ts.lines = append(ts.lines, strings.Replace(text, "  ", " ", 1))
	close(ts.more)
	ts.more = make(chan struct{})
}

// wait returns the groups of the first line from index from on that matches, and the
// index behind it.
func (ts *terminals) wait(from int, pattern string, args ...any) ([]string, int) {
	ts.t.Helper()
	re := regexp.MustCompile(fmt.Sprintf("^"+pattern+"$", args...))
	for {
		ts.mu.Lock()
		lines, more := ts.lines, ts.more
		ts.mu.Unlock()
		for i := from; i < len(lines); i++ {
			if m := re.FindStringSubmatch(lines[i]); m != nil {
				return m, i + 1
			}
		}
		select {
		case <-more:
		case <-ts.ctx.Done():
			require.Fail(ts.t, "no line matches", "%v\n%s", re, strings.Join(lines, "\n"))
		}
	}
}

func (ts *terminals) now() int {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return len(ts.lines)
}

func TestAKilledProcessIsReplacedAndComesBack(t *testing.T) {
	testsize.Medium(t)
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	ts := &terminals{t: t, ctx: ctx, dir: t.TempDir(), addrs: freeAddrs(t, "a", "b", "c"), more: make(chan struct{})}
	running := map[string]*proc.Process{}
	for name := range ts.addrs {
		running[name] = ts.start(name)
	}
	m, _ := ts.wait(0, `(.) holds the lock pacemaker with token (\d+)`)
	victim, token := m[1], number(t, m[2])
	others := strings.Replace("abc", victim, "", 1)
	m, _ = ts.wait(0, `. ran step ([3-9])`)
	before := number(t, m[1])

	ts.kill(running[victim])
	killed := ts.now()
	m, heir := ts.wait(killed, `([%s]) holds the lock pacemaker with token %d`, others, token+1)
	ts.wait(killed, `[%s] %s failed`, others, victim)
	for range 3 { // work goes on without it
		_, heir = ts.wait(heir, `[%s] ran step \d+`, others)
	}

	back := ts.now()
	running[victim] = ts.start(victim)
	m, back = ts.wait(back, `%s ready: .* vote, . may fail, step (\d+) is the last`, victim)
	require.Greater(t, number(t, m[1]), before, "the count went on, and the returned process knows it")
	ts.wait(back, `%s ran step \d+`, victim)

	ts.killAllAndRestart(running)

	proc.NeedSignals(t)
	end := ts.now()
	require.NoError(t, running[victim].Signal(syscall.SIGTERM))
	ts.wait(end, `%s left`, victim)
	require.NoError(t, running[victim].Wait(), "Ctrl-C is no failure")
}

// killAllAndRestart leaves nothing of the cluster but its three directories.
func (ts *terminals) killAllAndRestart(running map[string]*proc.Process) {
	ts.t.Helper()
	m, _ := ts.wait(ts.now(), `. ran step (\d+)`)
	for _, p := range running {
		ts.kill(p)
	}
	from := ts.now()
	for name := range running {
		running[name] = ts.start(name)
	}
	for name := range running {
		r, _ := ts.wait(from, `%s ready: .* vote, . may fail, step (\d+) is the last`, name)
		require.GreaterOrEqual(ts.t, number(ts.t, r[1]), number(ts.t, m[1]), "what was counted is on disk")
	}
	ts.wait(from, `. ran step \d+`)
}

func number(t *testing.T, s string) int {
	n, err := strconv.Atoi(s)
	require.NoError(t, err)
	return n
}

func freeAddrs(t *testing.T, names ...string) map[string]string {
	addrs := map[string]string{}
	for i, addr := range proc.FreeAddrs(t, len(names)) {
		addrs[names[i]] = addr
	}
	return addrs
}
