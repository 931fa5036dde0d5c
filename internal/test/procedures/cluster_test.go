//go:build procedures && linux

package procedures

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
)

const (
	oldSecret = "the secret that a test cluster starts with"
	newSecret = "the secret that a test cluster changes to"
)

// cluster is a set of processes in a /24 of the loopback network that is chosen at random,
// so that a restarted node finds its port free.
type cluster struct {
	t      *testing.T
	root   string
	prefix string
	seeds  []string

	mu      sync.Mutex // guards serving, and is held during each call of the load
	serving []*member
}

// member is one node, running or not.
type member struct {
	settings
	c    *cluster
	cmd  *exec.Cmd // nil unless it runs
	http string
}

func newCluster(t *testing.T) *cluster {
	t.Parallel()
	return &cluster{t: t, root: t.TempDir(), prefix: fmt.Sprintf("127.%d.%d.", 1+rand.IntN(250), rand.IntN(250))}
}

// addr returns the address of a node whose name is one letter.
func (c *cluster) addr(name string) string { return fmt.Sprintf("%s%d:7946", c.prefix, name[0]) }

// member configures a node that only joins. It does not start it.
func (c *cluster) member(name string) *member {
	m := &member{c: c, settings: settings{
		Name: name, Dir: c.t.TempDir(), Listen: c.addr(name), Join: c.seeds, SecretFile: filepath.Join(c.t.TempDir(), "secret"),
	}}
	m.secrets(oldSecret)
	c.t.Cleanup(func() {
		if m.cmd != nil {
			m.kill()
		}
		if log, err := os.ReadFile(m.logFile()); err == nil && c.t.Failed() {
			c.t.Logf("log of %s:\n%s", name, log)
		}
	})
	return m
}

// bootstrap starts a new cluster of these nodes, with empty directories.
func (c *cluster) bootstrap(names ...string) (all []*member) {
	c.seeds = nil
	for _, name := range names {
		c.seeds = append(c.seeds, c.addr(name))
	}
	for _, name := range names {
		m := c.member(name)
		m.Expect = len(names)
		m.start()
		all = append(all, m)
	}
	for _, m := range all {
		m.ready()
	}
	return all
}

// join adds a node with Expect 0.
func (c *cluster) join(name string) *member {
	m := c.member(name)
	m.start()
	m.ready()
	return m
}

// load increments a counter through the ready nodes in turn. The function that it returns stops
// the load and checks that no call failed and that each one counted exactly once.
func (c *cluster) load() (check func()) {
	stop := make(chan struct{})
	var wg sync.WaitGroup
	var calls int64
	wg.Go(func() {
		for {
			select {
			case <-stop:
				return
			case <-time.After(20 * time.Millisecond):
			}
			c.mu.Lock()
			_, err := c.serving[int(calls)%len(c.serving)].do("add", "load")
			c.mu.Unlock()
			if !assert.NoError(c.t, err, "a call of the load failed") {
				return
			}
			calls++
		}
	})
	return func() {
		close(stop)
		wg.Wait()
		require.Positive(c.t, calls)
		require.Equal(c.t, calls, c.serving[0].number("count", "load"))
	}
}

// await polls until check returns nil.
func (c *cluster) await(check func() error) {
	c.t.Helper()
	deadline := time.Now().Add(2 * time.Minute)
	for err := check(); err != nil; err = check() {
		require.True(c.t, time.Now().Before(deadline), "%v", err)
		time.Sleep(100 * time.Millisecond)
	}
}

// awaitLeader waits until the leader's own status satisfies ok.
func (c *cluster) awaitLeader(ok func(node.Status) bool) {
	c.t.Helper()
	c.await(func() error {
		var seen []node.Status
		for _, m := range c.serving {
			s := m.status()
			if s.Leader == m.Name && ok(s) {
				return nil
			}
			seen = append(seen, s)
		}
		return fmt.Errorf("no leader reports the expected status: %+v", seen)
	})
}

// awaitVoters waits until exactly these nodes vote and all of them answer the leader.
func (c *cluster) awaitVoters(names ...string) {
	c.t.Helper()
	c.awaitLeader(func(s node.Status) bool {
		return slices.Equal(slices.Sorted(slices.Values(s.Voters)), names) && s.Tolerates == (len(names)-1)/2
	})
}

// stopTogether sends all members the signal at once, and requires each to exit without an error.
func (c *cluster) stopTogether(signal syscall.Signal, members ...*member) {
	c.t.Helper()
	errs := make([]error, len(members))
	var wg sync.WaitGroup
	for i, m := range members {
		wg.Go(func() { errs[i] = m.stop(signal) })
	}
	wg.Wait()
	require.NoError(c.t, errors.Join(errs...))
}

// roll is the rolling restart. change edits each node while it is stopped.
func (c *cluster) roll(members []*member, change func(*member)) {
	c.t.Helper()
	for _, m := range members {
		m.leave()
		change(m)
		m.start()
		m.ready()
	}
}

func (m *member) logFile() string { return filepath.Join(m.c.root, m.Name+".log") }

func (m *member) secrets(lines ...string) {
	require.NoError(m.c.t, os.WriteFile(m.SecretFile, []byte(strings.Join(lines, "\n")+"\n"), 0o600))
}

func (m *member) start() {
	t := m.c.t
	text, err := json.Marshal(m.settings)
	require.NoError(t, err)
	self, err := os.Executable()
	require.NoError(t, err)
	log, err := os.OpenFile(m.logFile(), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	require.NoError(t, err)
	cmd := exec.Command(self)
	cmd.Env = append(os.Environ(), settingsEnv+"="+string(text))
	cmd.Stderr = log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} // also when the test times out
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, errors.Join(cmd.Start(), log.Close()))
	m.cmd = cmd
	line, err := bufio.NewReader(out).ReadString('\n')
	require.NoError(t, err, "%s did not start", m.Name)
	m.http = "http://" + strings.TrimSpace(line)
}

// ready waits for /readyz and then lets the load use the node.
func (m *member) ready() {
	m.c.t.Helper()
	m.c.await(func() error { _, err := m.get("/readyz"); return err })
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	m.c.serving = append(m.c.serving, m)
}

// awaitUnready waits until /readyz fails with this text.
func (m *member) awaitUnready(text string) {
	m.c.t.Helper()
	m.c.await(func() error {
		_, err := m.get("/readyz")
		if err == nil || !strings.Contains(err.Error(), text) {
			return fmt.Errorf("/readyz of %s does not say %q: %v", m.Name, text, err)
		}
		m.c.t.Log(err)
		return nil
	})
}

func (m *member) leave() { require.NoError(m.c.t, m.stop(syscall.SIGTERM), "Leave of %s", m.Name) }
func (m *member) kill()  { require.Error(m.c.t, m.stop(syscall.SIGKILL)) }

func (m *member) stop(signal syscall.Signal) error {
	m.c.mu.Lock()
	m.c.serving = slices.DeleteFunc(m.c.serving, func(o *member) bool { return o == m })
	m.c.mu.Unlock()
	cmd := m.cmd
	m.cmd = nil
	return errors.Join(cmd.Process.Signal(signal), cmd.Wait())
}

func (m *member) get(path string) (string, error) {
	res, err := http.Get(m.http + path)
	if err != nil {
		return "", err
	}
	body, err := io.ReadAll(res.Body)
	if err := errors.Join(err, res.Body.Close()); err != nil {
		return "", err
	}
	if res.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s on %s: %s", path, m.Name, strings.TrimSpace(string(body)))
	}
	return string(body), nil
}

func (m *member) do(op, arg string) (string, error) {
	return m.get("/do/" + op + "/" + url.PathEscape(arg))
}

func (m *member) must(op, arg string) string {
	m.c.t.Helper()
	answer, err := m.do(op, arg)
	require.NoError(m.c.t, err)
	return answer
}

func (m *member) number(op, arg string) int64 {
	m.c.t.Helper()
	v, err := strconv.ParseInt(m.must(op, arg), 10, 64)
	require.NoError(m.c.t, err)
	return v
}

func (m *member) status() node.Status {
	body, err := m.get("/report")
	require.NoError(m.c.t, err)
	var report struct {
		Raft node.Status `json:"raft"`
	}
	require.NoError(m.c.t, json.Unmarshal([]byte(body), &report))
	return report.Raft
}
