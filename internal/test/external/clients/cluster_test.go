package clients

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// cluster is a set of agents that can be restarted, and a Go node that does what worker.py does.
type cluster struct {
	*record
	ctx    context.Context
	args   map[string][]string // by the agent's name
	agents map[string]agent
	urls   []string
	node   *node.Node
	jobs   *workqueue.Queue[job]
}

type job struct {
	Name  string
	Fails bool // in its first attempt
}

var lastPort atomic.Int32

// reserveAddr returns an address that stays free while its agent is down. The loopback address belongs
// to this process, and the port is below those that the system hands out.
func reserveAddr() string {
	pid := os.Getpid()
	return fmt.Sprintf("127.%d.%d.%d:%d", 1+pid>>16, pid>>8&255, pid&255, 22500+lastPort.Add(1)%500)
}

func startCluster(t *testing.T, size int) *cluster {
	c := &cluster{record: newRecord(t), ctx: limited(t), args: map[string][]string{}, agents: map[string]agent{}}
	seeds := make([]string, size)
	for i := range seeds {
		seeds[i] = reserveAddr()
	}
	var starting []func() agent
	for i, addr := range seeds {
		name, api := fmt.Sprint("agent", i), reserveAddr()
		c.args[name] = []string{"--name", name, "--dir", t.TempDir(), "--listen", addr, "--api", api, "--api-token-file", tokenFile(t), "--log-level", "warn"}
		if size > 1 {
			c.args[name] = append(c.args[name], "--expect", fmt.Sprint(size), "--join", strings.Join(seeds, ","))
		}
		c.urls = append(c.urls, "http://"+api)
		starting = append(starting, launchAgent(t, c.args[name]...))
	}
	var all []agent
	for _, started := range starting {
		a := started()
		c.agents[a.Name], all = a, append(all, a)
	}
	c.node = join(t, all...)
	var err error
	c.jobs, err = workqueue.Open[job](c.node, "jobs", workqueue.Config{})
	require.NoError(t, err)
	return c
}

// await polls the record until a condition holds.
func (c *cluster) await(what string, condition func(history) bool) {
	c.t.Helper()
	for h := c.read(); !condition(h); h = c.read() {
		require.Empty(c.t, h.filter("", "crashes"))
		require.True(c.t, pause(c.ctx, 100*time.Millisecond), "still waiting until %s", what)
	}
}

func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// awaitVoters waits until every agent votes, and returns the Raft leader.
func (c *cluster) awaitVoters() (leader string) {
	c.await("every agent votes", func(history) bool {
		status, _ := c.node.Status(c.ctx) // without an answer it has no voters
		leader = status.Leader
		return leader != "" && len(status.Voters) == len(c.agents) && status.Tolerates == len(c.agents)/2
	})
	return leader
}

func (c *cluster) stop(name string, signal syscall.Signal) {
	p := c.agents[name].process
	require.NoError(c.t, p.Signal(signal))
	if err := p.Wait(); signal == syscall.SIGTERM || !p.Exited() {
		require.NoError(c.t, err)
	}
}

func (c *cluster) restart(name string) { c.agents[name] = startAgent(c.t, c.args[name]...) }

// awaitKeeping returns the ID of the lease of each kind that a worker keeps.
func (c *cluster) awaitKeeping(who string, kinds []string) (leases map[string]string) {
	c.await(fmt.Sprint(who, " keeps ", kinds), func(h history) bool {
		leases = map[string]string{}
		for _, e := range h {
			if e.who == who && e.verb == "keeps" && slices.Contains(kinds, e.name) {
				leases[e.name] = e.value
			} else if e.who == who && e.verb == "leaves" {
				delete(leases, e.name)
			}
		}
		return len(leases) == len(kinds)
	})
	return leases
}

// loops runs each function again and again, until stop is called or the test ends.
func (c *cluster) loops(steps ...func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(c.ctx)
	var wg sync.WaitGroup
	for _, step := range steps {
		wg.Go(func() {
			for pause(ctx, 50*time.Millisecond) {
				step(ctx)
			}
		})
	}
	stop = func() { cancel(); wg.Wait() }
	c.t.Cleanup(stop)
	return stop
}

func (c *cluster) use(name string, token uint64, valid func() bool) {
	for range 2 {
		if c.add("checks", name, token); valid() {
			c.add("holds", name, token)
		}
		pause(c.ctx, 20*time.Millisecond)
	}
}

// The steps of the Go node ignore errors, because the next turn tries again.

func (c *cluster) lock(ctx context.Context) {
	if hold, err := c.node.Mutex("lock").Lock(ctx); err == nil {
		c.use("lock", uint64(hold.Token()), hold.Valid)
		_ = hold.Unlock(ctx)
	}
}

func (c *cluster) lead(ctx context.Context) {
	if term, err := c.node.Election("election").Campaign(ctx, nil); err == nil {
		c.use("election", uint64(term.Epoch()), term.IsLeader)
		_ = term.Resign(ctx)
	}
}

func (c *cluster) work(ctx context.Context) {
	_ = c.jobs.Handle(ctx, func(ctx context.Context, task *workqueue.Task[job]) error {
		pause(ctx, 100*time.Millisecond)
		c.add("completes", task.Payload.Name, task.ID)
		return task.SetResult(map[string]string{"by": "go"})
	}, workqueue.Workers{N: 2})
}

// produce returns a step that submits a job and writes the next key of a sequence, and the count of those keys.
func (c *cluster) produce() (step func(context.Context), written *atomic.Int64) {
	written = new(atomic.Int64)
	return func(context.Context) { // it completes a turn that has begun, so that the count is exact
		name := fmt.Sprint("go-", written.Load())
		if id, err := c.jobs.Submit(c.ctx, job{Name: name}, workqueue.OnceKey(name)); err == nil {
			c.add("submits", name, id)
		}
		for c.ctx.Err() == nil {
			if _, err := c.node.KV("").Put(c.ctx, sequenceKey(written.Load()), nil, kv.IfAbsent()); err == nil || errors.Is(err, kv.ErrConflict) {
				written.Add(1)
				break
			}
		}
		pause(c.ctx, 100*time.Millisecond)
	}, written
}

func sequenceKey(n int64) string { return fmt.Sprintf("sequence/%06d", n) }

// audit waits until the cluster says that the tasks submitted so far are done, and compares that with the record.
func (c *cluster) audit() error {
	submitted := c.read().filter("", "submits")
	for _, e := range submitted {
		result, err := c.jobs.Wait(c.ctx, workqueue.TaskID(e.value))
		require.NoError(c.t, err, e)
		require.Equal(c.t, "done", result.State, "%v: %s", e, result.Err)
	}
	return c.read().loss(submitted)
}
