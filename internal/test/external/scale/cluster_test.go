package scale

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

var (
	size      = flag.Int("size", 1_000_000, "number of keys, tasks or other records")
	valueSize = flag.Int("value", 100, "bytes of each value or payload")
)

const (
	voters = 3
	batch  = 100 // keys or tasks in one call
)

// cluster is three voters in this process.
type cluster struct {
	tb    testing.TB
	ctx   context.Context
	dir   string
	addrs []string
	nodes []*node.Node
	log   logCounter
	edits []func(*node.Config)
}

// startCluster returns when all voters are ready. The edits apply to every node.
func startCluster(tb testing.TB, edits ...func(*node.Config)) *cluster {
	c := &cluster{tb: tb, ctx: tb.Context(), dir: tb.TempDir(), addrs: freeAddrs(tb), nodes: make([]*node.Node, voters), edits: edits}
	tb.Cleanup(func() { _ = each(voters, voters, c.stop) })
	require.NoError(tb, each(voters, voters, c.start))
	return c
}

func freeAddrs(tb testing.TB) (addrs []string) {
	for range voters {
		conn, err := net.ListenPacket("udp", "127.0.0.1:0")
		require.NoError(tb, err)
		defer func() { require.NoError(tb, conn.Close()) }()
		addrs = append(addrs, conn.LocalAddr().String())
	}
	return addrs
}

// config is that of node i. The nodes after the first three have no fixed address.
func (c *cluster) config(i int) node.Config {
	name := fmt.Sprint("n", i)
	cfg := node.Config{
		Name: name, Dir: filepath.Join(c.dir, name), Listen: "127.0.0.1:0", Join: c.addrs,
		Secret: "the secret of these benchmarks", Logger: slog.New(&c.log),
	}
	if i < voters {
		cfg.Listen, cfg.Expect = c.addrs[i], voters
	}
	for _, edit := range c.edits {
		edit(&cfg)
	}
	return cfg
}

// start returns when voter i is ready.
func (c *cluster) start(i int) (err error) {
	if c.nodes[i], err = node.Start(c.ctx, c.config(i)); err != nil {
		return err
	}
	return c.nodes[i].Ready(c.ctx)
}

func (c *cluster) stop(i int) error {
	n := c.nodes[i]
	if c.nodes[i] = nil; n == nil {
		return nil
	}
	return n.Close()
}

// join starts a fourth node.
func (c *cluster) join(nonVoter bool) *node.Node {
	cfg := c.config(voters)
	cfg.NonVoter = nonVoter
	n, err := node.Start(c.ctx, cfg)
	require.NoError(c.tb, err)
	c.tb.Cleanup(func() { _ = n.Close() })
	require.NoError(c.tb, n.Ready(c.ctx))
	return n
}

// at spreads callers over the voters.
func (c *cluster) at(i int) *node.Node { return c.nodes[i%voters] }

// leader returns the number of the leader. All voters must be running.
func (c *cluster) leader() (i int) {
	require.Eventually(c.tb, func() bool {
		status, err := c.nodes[0].Status(c.ctx)
		i = slices.IndexFunc(c.nodes, func(n *node.Node) bool { return n.Name() == status.Leader })
		return err == nil && i >= 0
	}, time.Minute, 10*time.Millisecond)
	return i
}

// key has 16 bytes. Consecutive numbers give names that are far apart.
func key(i int) string { return fmt.Sprintf("key/%012x", uint32(i)*2654435761) }

// forKeys calls op for n keys, in transactions of one node.
func (c *cluster) forKeys(at *node.Node, n int, op func(tx *kv.Tx, key string)) {
	require.NoError(c.tb, each((n+batch-1)/batch, 8, func(b int) error {
		_, err := at.KV("").Txn(c.ctx, func(tx *kv.Tx) error {
			for i := b * batch; i < min(n, (b+1)*batch); i++ {
				op(tx, key(i))
			}
			return nil
		})
		return err
	}))
}

func (c *cluster) fillKeys(n int) {
	value := make([]byte, *valueSize)
	c.forKeys(c.at(c.leader()), n, func(tx *kv.Tx, key string) { tx.Put(key, value) })
}

// fillTasks submits n tasks to a new durable queue.
func (c *cluster) fillTasks(name string, n int, opts ...workqueue.TaskOption) *workqueue.Queue[[]byte] {
	q, err := workqueue.Open[[]byte](c.at(c.leader()), name, workqueue.Config{})
	require.NoError(c.tb, err)
	payload := make([]byte, *valueSize)
	require.NoError(c.tb, each((n+batch-1)/batch, 8, func(b int) error {
		_, err := q.SubmitAll(c.ctx, func(yield func([]byte, []workqueue.TaskOption) bool) {
			for i := b * batch; i < min(n, (b+1)*batch) && yield(payload, opts); i++ {
			}
		})
		return err
	}))
	return q
}

// each calls fn for 0 to n-1 from several goroutines, and stops at the first error.
func each(n, callers int, fn func(i int) error) error {
	var next atomic.Int64
	var failed atomic.Pointer[error]
	var wg sync.WaitGroup
	for range callers {
		wg.Go(func() {
			for i := int(next.Add(1)) - 1; i < n && failed.Load() == nil; i = int(next.Add(1)) - 1 {
				if err := fn(i); err != nil {
					failed.CompareAndSwap(nil, &err)
				}
			}
		})
	}
	wg.Wait()
	if err := failed.Load(); err != nil {
		return *err
	}
	return nil
}

// logCounter counts the log records of all nodes by their message.
type logCounter struct {
	mu   sync.Mutex
	seen map[string]int
}

func (l *logCounter) Enabled(context.Context, slog.Level) bool { return true }
func (l *logCounter) WithAttrs([]slog.Attr) slog.Handler       { return l }
func (l *logCounter) WithGroup(string) slog.Handler            { return l }

func (l *logCounter) Handle(_ context.Context, r slog.Record) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.seen == nil {
		l.seen = map[string]int{}
	}
	l.seen[r.Message]++
	return nil
}

func (l *logCounter) count(message string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.seen[message]
}
