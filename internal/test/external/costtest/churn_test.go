package costtest

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/service"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
	"github.com/clatter-go/clatter/workqueue/shard"
)

var (
	churnNames = flag.Int("churn.names", 50, "names of each sort that TestChurn uses and drops")
	churnNodes = flag.Int("churn.nodes", 10, "nodes that join and leave in TestChurn")
)

const hostAddr = "127.0.0.1:24000" // on a network in memory

// churn is a node on which names are used once.
type churn struct {
	*testing.T
	network *memnet.Net
	node    *node.Node
	catalog *service.Catalog
}

func newChurn(t *testing.T) *churn {
	c := &churn{T: t, network: memnet.New(1)}
	c.network.SetAll(memnet.Rule{Delay: 50 * time.Microsecond})
	c.node = c.startNode(node.Config{Name: "host", Listen: hostAddr, Expect: 1})
	t.Cleanup(func() {
		c.ok(c.node.Close())
		time.Sleep(time.Minute) // the timers of libraries must end within the bubble
	})
	c.catalog = service.Open(c.node, service.Config{Logger: slog.New(slog.DiscardHandler)})
	t.Cleanup(func() { c.ok(c.catalog.Close()) })
	// The first tenth of the names fills these limits, so any later growth is a leak.
	c.ok(c.node.Admin().SetLimit(t.Context(), node.LimitIdleNames, 5))
	c.ok(c.node.Admin().SetLimit(t.Context(), node.LimitHistoryChanges, 100))
	for i := range 100 {
		c.open(fmt.Sprint("resident", i), workqueue.Config{})
	}
	return c
}

// startNode starts a node with a short log, because the growth of the log would hide a leak.
func (c *churn) startNode(cfg node.Config) *node.Node {
	cfg.Voters, cfg.Secret, cfg.Logger = 1, "churn, in memory only", slog.New(slog.DiscardHandler)
	env := seam.Env{Listen: c.network.Listen, Retain: seam.Retention{Entries: 300, Snapshot: 64 << 10, Trail: 16 << 10, Keep: 64 << 10}}
	n, err := node.Start(seam.With(c.Context(), env), cfg)
	c.ok(err)
	c.ok(n.Ready(c.Context()))
	return n
}

func (c *churn) ok(err error) {
	c.Helper()
	require.NoError(c, err)
}

func (c *churn) open(name string, cfg workqueue.Config) *workqueue.Queue[int] {
	q, err := workqueue.Open[int](c.node, name, cfg)
	c.ok(err)
	return q
}

// start runs f until stop is called.
func (c *churn) start(f func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(c.Context())
	done := make(chan error, 1)
	go func() { done <- f(ctx) }()
	return func() {
		cancel()
		c.ok(<-done)
		time.Sleep(10 * time.Millisecond)
	}
}

func (c *churn) handle(q *workqueue.Queue[int]) (stop func()) {
	return c.start(func(ctx context.Context) error {
		return q.Handle(ctx, func(context.Context, *workqueue.Task[int]) error { return nil }, workqueue.Workers{N: 2})
	})
}

func (c *churn) runTask(q *workqueue.Queue[int]) {
	defer c.handle(q)()
	id, err := q.Submit(c.Context(), 1)
	c.ok(err)
	_, err = q.Wait(c.Context(), id)
	c.ok(err)
}

func (c *churn) durableQueue(name string) {
	q := c.open(name, workqueue.Config{})
	c.runTask(q)
	c.ok(q.Delete(c.Context(), workqueue.DeleteOptions{}))
}

func (c *churn) configuredQueue(name string) {
	q := c.open(name, workqueue.Config{Concurrency: 2})
	_, err := q.Submit(c.Context(), 1)
	c.ok(err)
	c.ok(q.Delete(c.Context(), workqueue.DeleteOptions{Force: true}))
}

func (c *churn) volatileQueue(name string) {
	c.runTask(c.open(name, workqueue.Config{Mode: workqueue.Volatile, Retention: time.Second}))
}

func (c *churn) lock(name string) {
	h, err := c.node.Mutex(name).Lock(c.Context())
	c.ok(err)
	c.ok(h.Unlock(c.Context()))
	h, err = c.node.Semaphore(name, 2).Acquire(c.Context(), 1)
	c.ok(err)
	c.ok(h.Unlock(c.Context()))
}

func (c *churn) election(name string) {
	l, err := c.node.Election(name).Campaign(c.Context(), nil)
	c.ok(err)
	for _, err := range c.node.Election(name).Observe(c.Context()) {
		c.ok(err)
		break
	}
	c.ok(l.Resign(c.Context()))
}

func (c *churn) limiter(name string) {
	l := c.node.Limiter(name, limit.Limit{Rate: 100})
	c.ok(l.Wait(c.Context(), "key", 1))
	c.ok(l.Delete(c.Context()))
}

func (c *churn) watch(name string) {
	for _, err := range c.node.KV("").Watch(c.Context(), name) {
		c.ok(err)
		break
	}
}

func (c *churn) shardGroup(name string) {
	g, err := shard.Open(c.node, name, shard.Config{Count: 1})
	c.ok(err)
	defer g.Close()
	owned, signal := context.WithCancel(c.Context())
	defer signal()
	stop := c.start(func(ctx context.Context) error {
		return g.Run(ctx, func(ctx context.Context, _ *shard.Shard) error { signal(); <-ctx.Done(); return nil })
	})
	<-owned.Done()
	stop()
	c.ok(g.Delete(c.Context()))
}

func (c *churn) service(name string) {
	r, err := c.catalog.Register(c.Context(), service.Instance{Name: name, Addr: hostAddr})
	c.ok(err)
	if strings.HasSuffix(name, "0") { // a lookup keeps a watch for 20 minutes, which is slow to simulate
		_, err = c.catalog.Lookup(c.Context(), name)
		c.ok(err)
	}
	c.ok(r.Close(c.Context()))
}

func (c *churn) saga(name string) {
	s, err := saga.Open(c.node, name, saga.Config{Retain: time.Second}, saga.Step[int]{Name: "step", Do: func(context.Context, saga.Call, *int) error { return nil }})
	c.ok(err)
	stop := c.start(func(ctx context.Context) error { return s.Handle(ctx, workqueue.Workers{N: 1}) })
	c.ok(s.Start(c.Context(), "run", 0))
	_, err = s.Wait(c.Context(), "run")
	c.ok(err)
	stop()
	c.ok(c.open(saga.Prefix+name, workqueue.Config{}).Delete(c.Context(), workqueue.DeleteOptions{Force: true}))
}

// visit starts a node at a new address and uses it. Every fifth one stops without Leave.
func (c *churn) visit(i int) {
	n := c.startNode(node.Config{Name: fmt.Sprint("visitor", i), Listen: fmt.Sprintf("127.1.%d.%d:24000", i/250, 1+i%250), Join: []string{hostAddr}})
	defer func() { c.ok(n.Close()) }()
	visitor := &churn{T: c.T, node: n}
	visitor.lock("shared")
	visitor.volatileQueue("shared")
	visitor.runTask(visitor.open("durable", workqueue.Config{Retention: time.Second}))
	if i%5 != 0 {
		c.ok(n.Leave(c.Context()))
	}
}

// settle lets the node drop what is unused, and returns the heap and the number of goroutines.
func settle(idle time.Duration) (heap, goroutines int) {
	for _, d := range []time.Duration{5 * time.Second, idle} {
		time.Sleep(d)
		runtime.GC()
		runtime.GC() // pools take two cycles
	}
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	goroutines = runtime.NumGoroutine()
	for range 10 { // the minimum leaves out periodic work
		time.Sleep(700 * time.Millisecond)
		synctest.Wait()
		goroutines = min(goroutines, runtime.NumGoroutine())
	}
	return int(m.HeapAlloc), goroutines
}

// measure compares the heap after count uses with that after a tenth of them, which fills the caches. It
// compares the goroutines with those after the first use, which starts the ones that a node needs only once.
func (c *churn) measure(count, bytesEach int, idle time.Duration, use func(i int)) {
	use(0)
	heap, goroutines := settle(idle)
	first := 1
	if count >= 100 { // in a smaller run, the heap's tolerance covers the caches
		for ; first < count/10; first++ {
			use(first)
		}
		heap, _ = settle(idle)
	}
	for i := first; i < count; i++ {
		use(i)
	}
	heapAfter, goroutinesAfter := settle(idle)
	c.Logf("from %d to %d: %+d KiB; since the first: %+d goroutines", first, count, (heapAfter-heap)>>10, goroutinesAfter-goroutines)
	require.LessOrEqual(c, goroutinesAfter, goroutines)
	require.Less(c, heapAfter-heap, 512<<10+count*bytesEach)
}

func TestChurnOfNamesLeavesNothingBehind(t *testing.T) {
	testsize.Large(t)
	for _, sort := range []struct {
		name string
		use  func(*churn, string)
		idle time.Duration
	}{
		{"durable queues", (*churn).durableQueue, 3 * time.Minute},
		{"configured queues", (*churn).configuredQueue, 3 * time.Minute},
		{"volatile queues", (*churn).volatileQueue, 3 * time.Minute},
		{"locks", (*churn).lock, time.Minute},
		{"elections", (*churn).election, time.Minute},
		{"limiters", (*churn).limiter, 3 * time.Minute},
		{"watches", (*churn).watch, time.Minute},
		{"shard groups", (*churn).shardGroup, time.Minute},
		{"services", (*churn).service, 21 * time.Minute},
		{"sagas", (*churn).saga, 3 * time.Minute},
	} {
		t.Run(sort.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newChurn(t)
				c.measure(*churnNames, 1<<10, sort.idle, func(i int) { sort.use(c, fmt.Sprint("name", i)) })
			})
		})
	}
}

func TestChurnOfNodesLeavesNothingBehind(t *testing.T) {
	testsize.Large(t)
	synctest.Test(t, func(t *testing.T) {
		c := newChurn(t)
		defer c.handle(c.open("shared", workqueue.Config{Mode: workqueue.Volatile}))()
		c.measure(*churnNodes, 4<<10, 5*time.Minute, c.visit)
	})
}
