package shard_test

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue/shard"
)

const groupName = "app/tenants"

// fleet runs a group on a cluster in fake time. It checks at every start that the shard and its keys
// have no other owner, and that its token has not gone down.
type fleet struct {
	*testing.T
	*nodetest.Cluster
	cfg    shard.Config
	work   func(ctx context.Context, node string, s *shard.Shard) error
	groups map[int]*shard.Group
	runs   sync.WaitGroup

	mu     sync.Mutex
	owners map[string]string
	keys   map[string]bool
	tokens map[string]lock.Token
	starts map[string]int
}

func idle(ctx context.Context, _ string, _ *shard.Shard) error {
	<-ctx.Done()
	return ctx.Err()
}

func inFleet(t *testing.T, nodes int, cfg shard.Config, test func(f *fleet), opts ...nodetest.Option) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &fleet{
			T: t, Cluster: nodetest.New(t, nodes, opts...), cfg: cfg, work: idle, groups: map[int]*shard.Group{},
			owners: map[string]string{}, keys: map[string]bool{}, tokens: map[string]lock.Token{}, starts: map[string]int{},
		}
		t.Cleanup(f.runs.Wait)
		test(f)
	})
}

func (f *fleet) open(i int, cfg shard.Config) *shard.Group {
	g, err := shard.Open(f.Node(i), groupName, cfg)
	require.NoError(f, err)
	return g
}

// run starts Run on a node, and returns its result later.
func (f *fleet) run(ctx context.Context, i int) <-chan error {
	g, fn, result := f.open(i, f.cfg), f.function(f.Node(i)), make(chan error, 1)
	f.groups[i] = g
	f.runs.Go(func() { result <- g.Run(ctx, fn) })
	return result
}

// start runs the group on some nodes, and lets it settle.
func (f *fleet) start(nodes ...int) {
	for _, i := range nodes {
		f.run(f.Context(), i)
	}
	pass(time.Second)
}

func (f *fleet) function(n *node.Node) func(context.Context, *shard.Shard) error {
	return func(ctx context.Context, s *shard.Shard) error {
		f.record(n.Name(), s, true)
		defer f.record(n.Name(), s, false)
		return f.work(ctx, n.Name(), s)
	}
}

func (f *fleet) record(node string, s *shard.Shard, starts bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range 64 {
		if key := fmt.Sprint("key", i); s.Owns(key) {
			assert.False(f, starts && f.keys[key], "%s has two owners", key)
			f.keys[key] = starts
		}
	}
	if !starts {
		delete(f.owners, s.Name())
		return
	}
	assert.Empty(f, f.owners[s.Name()], "%s starts shard %s beside its owner", node, s.Name())
	assert.GreaterOrEqual(f, s.Token(), f.tokens[s.Name()])
	f.owners[s.Name()], f.tokens[s.Name()] = node, s.Token()
	f.starts[s.Name()]++
}

func (f *fleet) placement() map[string]string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.owners)
}

// requireCounts compares the number of running shards on nodes 0, 1 and so on.
func (f *fleet) requireCounts(want ...int) {
	f.Helper()
	got := make([]int, len(want))
	for _, node := range f.placement() {
		got[f.Index(node)]++
	}
	require.Equal(f, want, got)
}

// started returns how often each shard has started since the last call.
func (f *fleet) started() map[string]int {
	f.mu.Lock()
	defer f.mu.Unlock()
	defer clear(f.starts)
	return maps.Clone(f.starts)
}

func (f *fleet) status() shard.Status {
	s, err := f.open(0, shard.Config{}).Status(f.Context())
	require.NoError(f, err)
	return s
}

func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func errOf[T any](_ T, err error) error { return err }
