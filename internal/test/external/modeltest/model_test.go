package modeltest

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime/debug"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

var (
	firstSeed = flag.Uint64("model.first", 1, "the first seed")
	seeds     = flag.Uint64("model.seeds", 10, "the number of seeds")
	trace     = flag.Bool("model.trace", false, "print the events and the nodes' warnings")
)

const callsPerSeed = 100

func TestQueuesKeepTheirPromisesUnderRandomOptions(t *testing.T) {
	testsize.Medium(t)
	old := debug.SetGCPercent(400) // the heap is small, so collections would be frequent
	t.Cleanup(func() { debug.SetGCPercent(old) })
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { newModel(t, seed).run() })
		})
	}
}

// model is one seed's cluster, with all that the caller and the handlers have seen.
type model struct {
	dice
	t         *testing.T
	seed      uint64
	plan      plan
	began     time.Time
	cluster   *nodetest.Cluster
	down      int // the node that is stopped or cut off, or -1
	lastFault fault
	stops     []context.CancelFunc // of each node's workers
	workers   sync.WaitGroup

	// turn guards what follows. The caller holds it during a call, so a handler sees the call's result.
	// It is a channel because fake time stands still while a goroutine waits for a mutex.
	turn    chan struct{}
	queues  [2]*queue
	works   []*work
	tasks   []*task
	running map[*attempt]bool
	faults  int
	wasCut  bool
	broken  map[string]bool
}

// queue is what the caller knows of one queue.
type queue struct {
	queuePlan
	name    string
	handles []*workqueue.Queue[int] // by node

	paused    bool
	overrides workqueue.Overrides
	changed   time.Time                 // when a limit last changed
	claimed   map[workqueue.TaskID]bool // tasks that a node had at the last pause or change of a limit
	starts    map[string][]time.Time    // of the other attempts since changed, by fair key; "" has those of the whole queue
	lastStart time.Time
	resumed   time.Time
	lastBusy  []time.Time    // by node, when a handler last returned
	newest    map[string]int // by debounce key, the number of the last task that has started
	schedule  schedule
}

func newModel(t *testing.T, seed uint64) *model {
	m := &model{
		dice: dice{rand.New(rand.NewPCG(seed, 0))}, t: t, seed: seed, began: time.Now(), down: -1,
		turn: make(chan struct{}, 1), running: map[*attempt]bool{}, broken: map[string]bool{},
	}
	m.plan = drawPlan(m.dice)
	m.stops = make([]context.CancelFunc, m.plan.nodes)
	for k, p := range m.plan.queues {
		m.queues[k] = &queue{
			queuePlan: p, name: fmt.Sprint("q", k), handles: make([]*workqueue.Queue[int], m.plan.nodes),
			lastBusy: make([]time.Time, m.plan.nodes), changed: m.began, newest: map[string]int{}, schedule: schedule{ticks: map[int]*task{}},
			starts: map[string][]time.Time{},
		}
	}
	return m
}

func (m *model) run() {
	m.logf("%v", m.plan)
	// This runs after the cluster is closed, so hung handlers cost nothing while they end.
	m.t.Cleanup(m.workers.Wait)
	m.cluster = nodetest.New(m.t, m.plan.nodes+m.clients(), nodetest.Seed(m.seed), nodetest.Configure(m.configure), nodetest.Configure(m.configureClient))
	m.awaitClient()
	for i := range m.plan.nodes {
		m.startWorkers(i)
	}
	for range callsPerSeed {
		m.call()
		m.checkIdleWorkers()
		if m.plan.faults != nil && m.oneIn(30) {
			m.disturb()
		}
		if !m.oneIn(3) { // the other calls come in bursts
			time.Sleep(time.Duration(m.Int64N(int64(250 * time.Millisecond))))
		}
	}
	if m.down >= 0 {
		m.disturb()
	}
	m.finishTasks()
	m.audit()
	m.controlKey()
	m.deleteQueues()
}

func zone(node int) string { return fmt.Sprint("z", node%2) }

func (m *model) configure(i int, c *node.Config) {
	c.Zone = zone(i)
	if m.plan.voters == 1 {
		c.Voters, c.Standbys = 1, -1
		if c.Join, c.Expect, c.NonVoter = c.Join[:1], 0, i > 0; i == 0 {
			c.Join, c.Expect = nil, 1
		}
	}
	if *trace {
		c.Logger = slog.New(slog.NewTextHandler(m.t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})).With("on", c.Name)
	}
}

// disturb brings back the node that is down, or else causes a fault.
func (m *model) disturb() {
	if m.down >= 0 {
		m.restart()
		return
	}
	i, f := m.IntN(m.plan.nodes), pick(m.dice, m.plan.faults...)
	if f == cut && m.plan.voters == 1 && i == 0 {
		return
	}
	unlock := m.lock()
	m.logf("%s n%d", f, i)
	m.faults++
	m.lastFault, m.wasCut = f, m.wasCut || f == cut
	for _, x := range m.tasks {
		x.lost = x.lost || x.queue.volatile() && x.home == i && (f == crash || f == leave)
	}
	unlock()
	switch f {
	case drain:
		m.stops[i]()
		m.startWorkers(i)
		return
	case cut:
		m.cluster.Isolate(i)
		m.down = i
		m.awaitLeader()
		return
	case crash:
		m.cluster.Crash(i)
	case leave:
		ctx, cancel := context.WithTimeout(m.t.Context(), time.Second+m.upTo(2*time.Second))
		m.logf("left: %v", m.cluster.Node(i).Leave(ctx)) // it may run out of time
		cancel()
	}
	m.stops[i]()
	if m.down = i; m.plan.voters == 1 && i == 0 {
		m.restart()
	}
	m.awaitLeader()
}

func (m *model) restart() {
	i := m.down
	m.logf("restart n%d", i)
	if m.down = -1; m.lastFault == cut {
		m.cluster.Heal()
		m.awaitLeader()
		return
	}
	m.cluster.Restart(i)
	m.startWorkers(i)
}

// awaitLeader returns when every running node reaches the leader, so that no call has an unknown outcome.
func (m *model) awaitLeader() {
	for i, h := range m.queues[0].handles {
		if i != m.down {
			m.stats(h)
		}
	}
	m.awaitClient()
}

func (m *model) lock() (unlock func()) {
	m.turn <- struct{}{}
	return func() { <-m.turn }
}

func (m *model) logf(format string, args ...any) {
	if *trace {
		_, _ = fmt.Fprintf(m.t.Output(), "%8.4f %s\n", time.Since(m.began).Seconds(), fmt.Sprintf(format, args...))
	}
}

// check fails the test, once for each promise, unless ok. x may be nil.
func (m *model) check(ok bool, promise string, x *task, facts ...any) {
	if ok || m.broken[promise] {
		return
	}
	m.broken[promise] = true
	about := ""
	if x != nil {
		about = fmt.Sprintf(" task %s (%s; workers %v)", x.id, x.text, x.queue.kinds)
	}
	m.t.Errorf("seed %d breaks %q at %v after %d faults:%s %v", m.seed, promise, time.Since(m.began), m.faults, about, facts)
}

// callContext limits a call, so that one that hangs fails the seed.
func (m *model) callContext() (context.Context, context.CancelFunc) {
	return context.WithTimeout(m.t.Context(), 30*time.Second)
}

func (m *model) stats(h *workqueue.Queue[int]) workqueue.Stats {
	ctx, cancel := m.callContext()
	defer cancel()
	s, err := h.Stats(ctx)
	require.NoError(m.t, err)
	return s
}

func (m *model) list(h *workqueue.Queue[int], f workqueue.Filter) map[workqueue.TaskID]workqueue.TaskInfo {
	ctx, cancel := m.callContext()
	defer cancel()
	all := map[workqueue.TaskID]workqueue.TaskInfo{}
	for info, err := range h.List(ctx, f) {
		require.NoError(m.t, err)
		all[info.ID] = info
	}
	return all
}

func unfinished(state string) bool {
	return state == "ready" || state == "scheduled" || state == "waiting" || state == "running"
}
