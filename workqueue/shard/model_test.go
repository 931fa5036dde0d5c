package shard_test

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue/shard"
)

var (
	modelFirst = flag.Uint64("model.first", 1, "the first seed of TestModel")
	modelSeeds = flag.Uint64("model.seeds", 4, "the number of seeds of TestModel")
)

// modelShards is the most shards that a group has.
const modelShards = 8

// TestModel checks the promises of docs/guides/shards.md from outside, under random options, actions and faults.
// A seed fixes those, but not the order of goroutines, so a failure may need -count to appear again.
func TestModel(t *testing.T) {
	testsize.Large(t)
	for seed := *modelFirst; seed < *modelFirst+*modelSeeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { runModel(t, seed) })
		})
	}
}

type model struct {
	*testing.T
	*nodetest.Cluster
	scenario
	web      *web
	began    time.Time
	backup   bytes.Buffer
	hanging  context.Context // ends when the stuck functions may return
	unstick  context.CancelFunc
	runs     sync.WaitGroup
	repair   func() // ends the current fault of a node
	repairAt time.Time

	mu        sync.Mutex
	processes [modelNodes]*process
	history   []string
	observed
}

// process is one life of a node.
type process struct {
	node  int
	host  *node.Node
	group *shard.Group

	// model.mu guards these.
	dead      bool
	stop      context.CancelFunc // ends the current Run, after which another begins
	failUntil time.Time
}

func runModel(t *testing.T, seed uint64) {
	m := &model{T: t, scenario: drawScenario(seed), observed: newObserved()}
	m.Cluster = nodetest.New(t, modelNodes, nodetest.Seed(seed), nodetest.Configure(func(i int, c *node.Config) {
		c.Labels, c.SessionTTL = modelLabels[i], 4*time.Second
	}))
	m.SetLinks(memnet.Rule{Delay: m.network})
	m.web, m.began = newWeb(t), time.Now()
	m.hanging, m.unstick = context.WithCancel(t.Context())
	t.Cleanup(func() {
		if m.runs.Wait(); t.Failed() {
			t.Logf("%+v, network %v, opaque %v", m.configs, m.network, m.opaque)
			for _, line := range m.history {
				t.Log(line)
			}
		}
	})
	for i := range modelNodes {
		m.startProcess(i)
		m.configs[i].Count = 0 // later processes accept a resized group
	}
	pass(time.Second)
	if m.configs[0].Named {
		for i := range 4 {
			modelActions["Add"](m, step{number: i})
		}
	}
	require.NoError(t, m.Node(0).Admin().Snapshot(t.Context(), &m.backup))
	for _, s := range m.steps {
		if !time.Now().Before(m.repairAt) {
			m.endFault()
		}
		m.note("%s n%d %d %v", s.action, s.node, s.number, s.length)
		modelActions[s.action](m, s)
		pass(s.pause)
	}
	m.endFault()
	m.finish()
}

func (m *model) note(format string, args ...any) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.history = append(m.history, fmt.Sprintf("%8.3f ", time.Since(m.began).Seconds())+fmt.Sprintf(format, args...))
}

func (m *model) startProcess(i int) {
	cfg := m.configs[i]
	cfg.Transport = m.web
	g, err := shard.Open(m.Node(i), groupName, cfg)
	require.NoError(m, err)
	p := &process{node: i, host: m.Node(i), group: g, stop: func() {}}
	m.locked(func() { m.processes[i] = p })
	handler := g.Handler(modelKey, m.handler(p))
	if m.opaque {
		handler = opaque(handler)
	}
	m.web.listen(i, handler)
	m.runs.Go(func() {
		for m.Context().Err() == nil {
			ctx, stop := context.WithCancel(m.Context())
			m.locked(func() { p.stop = stop })
			err := g.Run(ctx, m.function(p))
			if stop(); err != nil {
				if !errors.Is(err, consensus.ErrClosed) {
					m.Errorf("Run on n%d returned %v", i, err)
				}
				return
			}
			<-time.After(500 * time.Millisecond)
		}
	})
}

func (m *model) locked(fn func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	fn()
}

// fault begins a fault of one node, after ending that of another, so that a quorum remains.
func (m *model) fault(s step, begin, repair func()) {
	m.endFault()
	begin()
	m.repair, m.repairAt = repair, time.Now().Add(s.length)
}

func (m *model) endFault() {
	if m.repair != nil {
		m.note("repair")
		m.repair()
		m.repair = nil
	}
}

// kill ends what is left of a process.
func (m *model) kill(i int) {
	m.locked(func() { m.processes[i].dead = true })
	m.web.crash(i)
	m.Crash(i)
}

func (m *model) revive(i int) func() {
	return func() {
		m.Restart(i)
		m.startProcess(i)
	}
}

// operate makes a call that faults and earlier actions may defeat, and returns whether it succeeded.
func (m *model) operate(s step, call func(context.Context, *shard.Group) error) bool {
	ctx, cancel := context.WithTimeout(m.Context(), time.Second)
	defer cancel()
	err := call(ctx, m.processes[s.node].group)
	if err != nil {
		m.note("  %v", err)
	}
	return err == nil
}

func (s step) shard() string  { return fmt.Sprint(s.number) }
func (s step) target() string { return fmt.Sprint("n", (s.node+s.number)%modelNodes) }

func operation(call func(context.Context, *shard.Group, step) error) func(*model, step) {
	return func(m *model, s step) {
		m.operate(s, func(ctx context.Context, g *shard.Group) error { return call(ctx, g, s) })
	}
}

func (m *model) lockOf(name string) string { return shard.Prefix + "app%2Ftenants/" + name }

// endLease closes the session that holds a shard, if there is one.
func (m *model) endLease(ctx context.Context, via int, name string) error {
	info, err := m.processes[via].host.Mutex(m.lockOf(name)).Info(ctx)
	if err != nil || len(info.Holders) == 0 {
		return err
	}
	return m.processes[via].host.Admin().CloseSession(ctx, info.Holders[0].Session, "test")
}

// modelActions are the methods of Group, by their names, and faults.
var modelActions = map[string]func(*model, step){
	"Resize":  operation(func(ctx context.Context, g *shard.Group, s step) error { return g.Resize(ctx, s.number+1) }),
	"Move":    operation(func(ctx context.Context, g *shard.Group, s step) error { return g.Move(ctx, s.shard(), s.target()) }),
	"Pin":     operation(func(ctx context.Context, g *shard.Group, s step) error { return g.Pin(ctx, s.shard(), s.target()) }),
	"Unpin":   operation(func(ctx context.Context, g *shard.Group, s step) error { return g.Unpin(ctx, s.shard()) }),
	"Drain":   operation(func(ctx context.Context, g *shard.Group, s step) error { return g.Drain(ctx, s.target()) }),
	"Undrain": operation(func(ctx context.Context, g *shard.Group, s step) error { return g.Undrain(ctx, s.target()) }),
	"Define": operation(func(ctx context.Context, g *shard.Group, s step) error {
		s.definition.Name = s.shard()
		return g.Define(ctx, s.definition)
	}),
	"Add": func(m *model, s step) {
		if m.operate(s, func(ctx context.Context, g *shard.Group) error { return g.Add(ctx, s.shard()) }) && m.configs[0].Named {
			m.locked(func() { m.added[s.shard()] = m.tick() })
			s.node = (s.node + 1) % modelNodes
			m.request(s)
		}
	},
	"Remove": func(m *model, s step) {
		if m.configs[0].Named {
			m.erase(s.shard(), func() bool {
				return m.operate(s, func(ctx context.Context, g *shard.Group) error { return g.Remove(ctx, s.shard()) })
			})
		}
	},
	"restore": func(m *model, s step) {
		m.erase(everyShard, func() bool {
			return m.operate(s, func(ctx context.Context, _ *shard.Group) error {
				return m.processes[s.node].host.Admin().Restore(ctx, bytes.NewReader(m.backup.Bytes()))
			})
		})
	},
	"end a lease": func(m *model, s step) {
		m.operate(s, func(ctx context.Context, _ *shard.Group) error { return m.endLease(ctx, s.node, s.shard()) })
	},
	"revoke": func(m *model, s step) {
		m.operate(s, func(ctx context.Context, _ *shard.Group) error {
			return m.processes[s.node].host.Mutex(m.lockOf(s.shard())).Revoke(ctx, 0, "test")
		})
	},
	"crash": func(m *model, s step) { m.fault(s, func() { m.kill(s.node) }, m.revive(s.node)) },
	"isolate": func(m *model, s step) {
		m.fault(s, func() { m.Isolate(s.node) }, func() { m.Heal(); m.SetLinks(memnet.Rule{Delay: m.network}) })
	},
	"leave": func(m *model, s step) {
		m.fault(s, func() {
			ctx, cancel := context.WithTimeout(m.Context(), 3*time.Second) // it waits for stuck functions
			defer cancel()
			m.note("  left: %v", m.Node(s.node).Leave(ctx))
			m.kill(s.node)
		}, m.revive(s.node))
	},
	"stop Run": func(m *model, s step) { m.locked(func() { m.processes[s.node].stop() }) },
	"fail": func(m *model, s step) {
		m.locked(func() { m.processes[s.node].failUntil = time.Now().Add(s.length) })
	},
	"hang":    func(m *model, s step) { m.delayReturn(s.shard(), time.Hour) },
	"linger":  func(m *model, s step) { m.delayReturn(s.shard(), s.length) },
	"request": (*model).request,
	"stall":   (*model).stall,
}
