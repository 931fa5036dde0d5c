package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/proc"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
)

const (
	testSecret = "0123456789abcdef0123456789abcdef"
	patience   = time.Minute // for anything that must happen, on a loaded machine
)

var (
	scratch string // a directory that lives as long as the tests
	binary  string // the built program
)

// testPrograms are what the test binary can be when it runs under "clatter lock".
var testPrograms = map[string]func(){}

func TestMain(m *testing.M) {
	if program := testPrograms[os.Getenv("CLATTER_TEST_PROGRAM")]; program != nil {
		program()
		return
	}
	if signal.Ignored(os.Interrupt) { // as in a script's background job; commands must not inherit that
		signal.Notify(make(chan os.Signal, 1), os.Interrupt)
	}
	code, err := buildAndRun(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func buildAndRun(m *testing.M) (code int, err error) {
	if scratch, err = os.MkdirTemp("", "clatter-cli-"); err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, sharedCluster.stop(), os.RemoveAll(scratch)) }()
	if binary, err = proc.Build(scratch, "node/cmd/clatter"); err != nil {
		return 0, err
	}
	// The tests mostly wait. A -parallel on the command line is parsed later, and wins.
	if err := flag.Set("test.parallel", "8"); err != nil {
		return 0, err
	}
	return m.Run(), nil
}

// eventually waits until a condition holds.
func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); !holds(); time.Sleep(25 * time.Millisecond) {
		require.True(t, time.Now().Before(deadline), "timed out waiting until %s", what)
	}
}

// result is how a process ended.
type result struct {
	stdout, stderr string
	code           int
}

// process is a running clatter.
type process struct{ *proc.Process }

// start launches cmd, and kills it at the end of the test.
func start(t *testing.T, cmd *exec.Cmd) *process {
	t.Helper()
	return &process{proc.Start(t, cmd)}
}

// wait returns when the process has ended.
func (p *process) wait(t *testing.T) result {
	t.Helper()
	require.NotErrorIs(t, p.Wait(), proc.ErrTimeout)
	return result{p.Stdout.String(), p.Stderr.String(), p.Cmd.ProcessState.ExitCode()}
}

// stop sends SIGTERM and waits. On Windows it skips the rest of the test.
func (p *process) stop(t *testing.T) result {
	t.Helper()
	proc.NeedSignals(t)
	require.NoError(t, p.Signal(syscall.SIGTERM))
	return p.wait(t)
}

// await waits until the process has written text to either stream.
func (p *process) await(t *testing.T, text string) {
	t.Helper()
	require.NoError(t, p.Await(text))
}

// shell runs the program with a set of variables. The zero value knows no cluster.
type shell struct{ env []string }

// with returns a shell with more variables, each as NAME=value.
func (s shell) with(env ...string) shell { return shell{slices.Concat(s.env, env)} }

// command returns a command to adjust and pass to start.
func (s shell) command(args ...string) *exec.Cmd {
	cmd := exec.Command(binary, args...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, envPrefix) || strings.HasPrefix(v, "NO_COLOR=")
	})
	cmd.Env = append(append(cmd.Env, "TERM=xterm"), s.env...)
	return cmd
}

// start runs a command in the background.
func (s shell) start(t *testing.T, args ...string) *process {
	t.Helper()
	return start(t, s.command(args...))
}

// run runs a command to its end.
func (s shell) run(t *testing.T, args ...string) result {
	t.Helper()
	return s.start(t, args...).wait(t)
}

// pipe is run with text on standard input.
func (s shell) pipe(t *testing.T, stdin string, args ...string) result {
	t.Helper()
	cmd := s.command(args...)
	cmd.Stdin = strings.NewReader(stdin)
	return start(t, cmd).wait(t)
}

// ok runs a command that must succeed, and returns its standard output.
func (s shell) ok(t *testing.T, args ...string) string {
	t.Helper()
	r := s.run(t, args...)
	require.Equal(t, exitOK, r.code, "%q\n%s%s", args, r.stdout, r.stderr)
	return r.stdout
}

// fails runs a command that must exit with code, and returns its standard error.
func (s shell) fails(t *testing.T, code int, args ...string) string {
	t.Helper()
	r := s.run(t, args...)
	require.Equal(t, code, r.code, "%q\n%s%s", args, r.stdout, r.stderr)
	return r.stderr
}

// json runs a command with -o json, and decodes its output into value.
func (s shell) json(t *testing.T, value any, args ...string) {
	t.Helper()
	out := s.ok(t, append([]string{"-o", "json"}, args...)...)
	require.NoError(t, json.Unmarshal([]byte(out), value), out)
}

// agentProcess is a running "clatter agent".
type agentProcess struct {
	*process
	Name, Addr, HTTP, DNS string
	dir                   string
}

// cluster is a set of agents on loopback. Its shell has their address and secret.
type cluster struct {
	shell
	agents []*agentProcess
	dir    string
	client *node.Node // see node
}

// newCluster starts agents n1, n2 and so on for one test, which may break them. flags go to each.
func newCluster(t *testing.T, size int, flags ...string) *cluster {
	t.Helper()
	testsize.Medium(t)
	c := &cluster{dir: t.TempDir()}
	t.Cleanup(func() { require.NoError(t, c.stop()) })
	c.bootstrap(t, size, flags...)
	return c
}

var (
	sharedCluster cluster
	sharedOnce    sync.Once
	sharedReady   bool
)

// shared returns the cluster of one agent that all tests use at the same time. A test keeps to names
// of its own, and does not restore a backup or stop the agent.
func shared(t *testing.T) *cluster {
	t.Helper()
	testsize.Medium(t)
	sharedOnce.Do(func() {
		sharedCluster.dir = scratch
		sharedCluster.bootstrap(t, 1)
		sharedCluster.node(t)
		sharedReady = true
	})
	require.True(t, sharedReady, "the shared cluster did not start")
	return &sharedCluster
}

func (c *cluster) bootstrap(t *testing.T, size int, flags ...string) {
	t.Helper()
	c.env = []string{"CLATTER_SECRET=" + testSecret, "CLATTER_TIMEOUT=" + patience.String()}
	for range size {
		c.addAgent(t, append([]string{fmt.Sprint("--expect=", size)}, flags...)...)
	}
	c.env = append(c.env, "CLATTER_ADDR="+c.agents[0].Addr)
}

// addAgent starts the next agent, which joins the first.
func (c *cluster) addAgent(t *testing.T, flags ...string) *agentProcess {
	t.Helper()
	name := fmt.Sprint("n", len(c.agents)+1)
	agent := &agentProcess{dir: filepath.Join(c.dir, name)}
	args := []string{"agent", "-o=json", "--name", name, "--dir", agent.dir, "--listen=127.0.0.1:0"}
	if len(c.agents) > 0 {
		args = append(args, "--join", c.agents[0].Addr)
	}
	p, err := proc.Launch(c.command(append(args, flags...)...))
	require.NoError(t, err)
	agent.process = &process{p}
	c.agents = append(c.agents, agent)
	line, err := p.Line()
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal([]byte(line), agent), "%s", &agent.Stderr)
	return agent
}

// node returns a non-voter named "app" in the test's process, which stands for the user's service.
func (c *cluster) node(t *testing.T) *node.Node {
	t.Helper()
	if c.client == nil {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		var err error
		c.client, err = node.Start(ctx, node.Config{
			Name: "app", Join: []string{c.agents[0].Addr}, Secret: testSecret, NonVoter: true,
			SessionTTL: patience, Logger: slog.New(slog.DiscardHandler),
		})
		require.NoError(t, err)
		require.NoError(t, c.client.Ready(ctx))
	}
	return c.client
}

func (c *cluster) stop() (err error) {
	if c.client != nil {
		err = c.client.Close()
	}
	for _, agent := range c.agents {
		agent.Kill()
	}
	return err
}
