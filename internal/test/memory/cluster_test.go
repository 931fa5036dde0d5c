//go:build procedures && linux

package memory

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/proc"
	"github.com/clatter-go/clatter/node"
)

const secret = "the secret of the memory tests"

// cluster is some pods that all vote, and a client in the test's process.
type cluster struct {
	t     testing.TB
	ctx   context.Context // of all calls; an unexpected kill ends it
	abort context.CancelFunc

	sizes   sizes
	durable bool     // the pods have directories
	capped  bool     // the kernel enforces the size of the container too
	env     []string // further variables of the pods
	folder  string
	store   string // of backups; empty for none
	addrs   []string
	pods    []*pod
	client  *node.Node

	watchdogs   sync.WaitGroup
	expectKills atomic.Bool
	locks       atomic.Int64 // how often whileLocking has had its lock
	began       time.Time
	peak        int64 // the most MiB that logPeaks has seen
}

// startCluster starts three pods with a backup store.
func startCluster(t testing.TB, s sizes, durable bool, env ...string) *cluster {
	c := newCluster(t, 3)
	c.sizes, c.durable, c.env, c.store = s, durable, env, t.TempDir()
	c.start()
	return c
}

func newCluster(t testing.TB, pods int) *cluster {
	c := &cluster{t: t, folder: t.TempDir(), addrs: proc.FreeAddrs(t, pods), began: time.Now()}
	c.ctx, c.abort = context.WithTimeout(t.Context(), 3*proc.Patience)
	t.Cleanup(c.abort)
	t.Cleanup(c.watchdogs.Wait)
	for i, addr := range c.addrs {
		c.pods = append(c.pods, &pod{c: c, name: fmt.Sprint("pod-", i), addr: addr, dir: t.TempDir()})
	}
	return c
}

// start starts the pods that are not running and a new client, and waits until all are ready.
func (c *cluster) start() {
	for _, p := range c.pods {
		if p.Process == nil || p.Exited() {
			p.start()
		}
	}
	c.awaitHealthy()

	cfg := node.Config{ClientOnly: true, Listen: "127.0.0.1:0", Join: c.addrs, Secret: secret, Logger: slog.New(slog.DiscardHandler)}
	if c.capped {
		cfg.ClientOnly, cfg.NonVoter = false, true // it also handles tasks
		cfg.SessionTTL = time.Minute               // on a busy machine, renewals wait behind the large values of many callers
	}
	client, err := node.Start(c.ctx, cfg)
	require.NoError(c.t, err)
	c.t.Cleanup(func() { _ = client.Close() }) // the test may have closed it
	require.NoError(c.t, client.Ready(c.ctx))
	c.client = client
}

// crash closes the client and kills all pods.
func (c *cluster) crash() { c.kill(c.pods...) }

// kill closes the client and kills some pods.
func (c *cluster) kill(pods ...*pod) {
	require.NoError(c.t, c.client.Close())
	for _, p := range pods {
		p.Kill()
	}
}

func (c *cluster) await(what string, done func() bool) {
	c.t.Helper()
	for !done() {
		require.NoError(c.t, c.ctx.Err(), "while waiting for %s", what)
		time.Sleep(200 * time.Millisecond)
	}
}

// awaitHealthy waits until all pods are ready and vote, and returns the leader.
func (c *cluster) awaitHealthy() (leader *pod) {
	c.t.Helper()
	c.await("ready voters", func() bool {
		leader = nil
		for _, p := range c.pods {
			require.False(c.t, p.Exited(), "%s has exited", p.name)
			if _, err := p.get("/readyz"); err != nil {
				return false
			}
			if s := p.report().Raft; s.Leader == p.name && s.Tolerates == len(c.pods)/2 {
				leader = p
			}
		}
		return leader != nil
	})
	return leader
}

// awaitBackups waits until the status of some pod satisfies ok.
func (c *cluster) awaitBackups(what string, ok func(node.BackupStatus) bool) {
	c.t.Helper()
	c.await(what, func() bool {
		return slices.ContainsFunc(c.pods, func(p *pod) bool { return ok(p.report().Backups) })
	})
}

// peaks returns the highest resident memory of each process since it started, in MiB.
func (c *cluster) peaks() (peaks []int64) {
	for _, p := range c.pods {
		peaks = append(peaks, p.peak.Load())
	}
	require.Positive(c.t, slices.Min(peaks), "the watchdog cannot read /proc")
	return peaks
}

func (c *cluster) logPeaks(phase string) {
	c.t.Helper()
	peaks := c.peaks()
	c.peak = max(c.peak, slices.Max(peaks))
	c.t.Logf("%3.0f s, %s: %v MiB", time.Since(c.began).Seconds(), phase, peaks)
}

// awaitLock waits for a lock call that begins after now, so that a call that hangs cannot be saved by a later phase.
func (c *cluster) awaitLock() {
	c.t.Helper()
	before := c.locks.Load()
	c.await("the lock", func() bool { return c.locks.Load() > before+1 })
}

// whileLocking takes and releases a lock for as long as phase runs. No call may fail.
func (c *cluster) whileLocking(phase func()) {
	mutex := c.client.Mutex("witness")
	var over atomic.Bool
	var locker sync.WaitGroup
	defer locker.Wait()
	defer over.Store(true)
	locker.Go(func() {
		var longest time.Duration
		for last := false; !last; time.Sleep(50 * time.Millisecond) {
			last = over.Load()
			began := time.Now()
			hold, err := mutex.Lock(c.ctx)
			if err == nil {
				err = hold.Unlock(c.ctx)
			}
			if !assert.NoError(c.t, err, "the lock has failed") {
				c.abort()
				return
			}
			longest = max(longest, time.Since(began))
			c.locks.Add(1)
		}
		c.t.Logf("the longest lock and unlock took %v", longest.Round(time.Millisecond))
	})
	phase()
}
