//go:build procedures && linux

// Package procedures carries out the procedures of docs/operate and docs/runbooks on real processes:
//
//	go test -tags procedures -timeout 15m ./internal/test/procedures
//
// Each node is a testnode process, listens on loopback and keeps real files. The
// tests use the default timings and mostly wait, so they are not part of go test ./...
package procedures

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/proc"
	"github.com/clatter-go/clatter/internal/test/kit/testnode/remote"
	"github.com/clatter-go/clatter/node"
)

const (
	oldSecret = "the secret that a test cluster starts with"
	newSecret = "the secret that a test cluster changes to"
)

var testnode string // the program

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "procedures")
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if testnode, err = proc.Build(dir, remote.Package); err != nil {
		log.Panic(err)
	}
	m.Run()
}

// cluster is a set of processes in a /24 of the loopback network that is chosen at random,
// so that a restarted node finds its port free.
type cluster struct {
	t      *testing.T
	prefix string
	seeds  []string

	mu      sync.Mutex // guards serving, and is held during each call of the load
	serving []*member
}

// member is one node, running or not.
type member struct {
	*remote.Node
	c    *cluster
	http string
}

func newCluster(t *testing.T) *cluster {
	t.Parallel()
	return &cluster{t: t, prefix: fmt.Sprintf("127.%d.%d.", 1+rand.IntN(250), rand.IntN(250))}
}

// addr returns the address of a node whose name is one letter.
func (c *cluster) addr(name string) string { return fmt.Sprintf("%s%d:7946", c.prefix, name[0]) }

// member configures a node that only joins. It does not start it.
func (c *cluster) member(name string) *member {
	m := &member{c: c, Node: remote.New(c.t, testnode, remote.Settings{
		Name: name, Dir: c.t.TempDir(), Listen: c.addr(name), Join: c.seeds, SecretFile: filepath.Join(c.t.TempDir(), "secret"),
		Timeout: 30 * time.Second,
	})}
	m.secrets(oldSecret)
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
		require.Equal(c.t, calls, c.serving[0].number("counter", "load"))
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

// stopTogether sends all members "leave" or "decommission" at once, and requires each to exit without an error.
func (c *cluster) stopTogether(command string, members ...*member) {
	c.t.Helper()
	errs := make([]error, len(members))
	var wg sync.WaitGroup
	for i, m := range members {
		wg.Go(func() { errs[i] = m.stop(command) })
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

func (m *member) secrets(lines ...string) {
	require.NoError(m.c.t, os.WriteFile(m.SecretFile, []byte(strings.Join(lines, "\n")+"\n"), 0o600))
}

func (m *member) start() {
	m.Start()
	m.http = m.must("serve")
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

func (m *member) leave() { require.NoError(m.c.t, m.stop("leave")) }

func (m *member) kill() {
	m.withdraw()
	m.Kill()
}

func (m *member) stop(command string) error {
	m.withdraw()
	_, err := m.do(command)
	return errors.Join(err, m.Exit())
}

// withdraw keeps the load away from the node.
func (m *member) withdraw() {
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	m.c.serving = slices.DeleteFunc(m.c.serving, func(o *member) bool { return o == m })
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

// do sends a command of testnode, and returns the value in its answer.
func (m *member) do(words ...string) (string, error) {
	answer := m.Ask("%s", strings.Join(words, " "))
	if result, value, _ := strings.Cut(answer, " "); result == "ok" {
		return value, nil
	}
	return "", fmt.Errorf("%v on %s: %s", words, m.Name, answer)
}

func (m *member) must(words ...string) string {
	m.c.t.Helper()
	answer, err := m.do(words...)
	require.NoError(m.c.t, err)
	return answer
}

func (m *member) number(words ...string) int64 {
	m.c.t.Helper()
	v, err := strconv.ParseInt(m.must(words...), 10, 64)
	require.NoError(m.c.t, err)
	return v
}

// token takes and releases a lock, and returns its token.
func (m *member) token(lock string) int64 {
	m.c.t.Helper()
	token := m.number("lock", lock)
	m.must("unlock")
	return token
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
