package shard_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue/shard"
)

// stuckFleet has one function of shard "0" that ignores its context. Unlike fleet, it counts a
// function as running only until its context ends.
type stuckFleet struct {
	*fleet
	release context.CancelFunc
	node    int // of the stuck function

	mu   sync.Mutex
	live map[context.Context]string // the node of each call
}

func inStuckFleet(t *testing.T, nodes int, cfg shard.Config, test func(f *stuckFleet)) {
	cfg.TTL, cfg.StuckAfter = 3*time.Second, time.Second
	inFleet(t, nodes, cfg, func(base *fleet) {
		stuck, release := context.WithCancel(base.Context())
		f := &stuckFleet{fleet: base, release: release, node: -1, live: map[context.Context]string{}}
		for i := range nodes {
			g := f.open(i, cfg)
			f.groups[i] = g
			f.runs.Go(func() {
				_ = g.Run(f.Context(), func(ctx context.Context, s *shard.Shard) error {
					f.mu.Lock()
					if f.live[ctx] = f.Node(i).Name(); s.Index() == 0 && f.node < 0 {
						f.node, ctx = i, stuck
					}
					f.mu.Unlock()
					return idle(ctx, "", s)
				})
			})
		}
		pass(time.Second)
		test(f)
	})
}

// running returns the number of running functions on the node of the stuck one, and on the others.
func (f *stuckFleet) running() (counts [2]int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for ctx, node := range f.live {
		if ctx.Err() == nil && f.Index(node) == f.node {
			counts[0]++
		} else if ctx.Err() == nil {
			counts[1]++
		}
	}
	return counts
}

// endLease ends the session in which the stuck function was started.
func (f *stuckFleet) endLease() {
	info, err := f.Node(0).Mutex(shard.Prefix + "app%2Ftenants/0").Info(f.Context())
	require.NoError(f, err)
	require.NoError(f, f.Node(0).Admin().CloseSession(f.Context(), info.Holders[0].Session, "test"))
	pass(15 * time.Second)
}

func TestAShardAvoidsTheNodeWhereItIsStuckWithoutALease(t *testing.T) {
	inStuckFleet(t, 2, oneShard, func(f *stuckFleet) {
		f.endLease()
		require.Equal(f, [2]int{0, 1}, f.running())
		require.Equal(f, f.Node(f.node).Name(), f.status().Shards[0].Reporter)
		f.release()
		pass(2 * time.Second)
		require.Equal(f, map[shard.State]int{shard.Running: 1}, f.status().States)
	})
}

func TestAShardThatFitsNowhereElseRunsBesideItsStuckFunction(t *testing.T) {
	inStuckFleet(t, 1, shard.Config{Count: 2, MaxPerNode: 2}, func(f *stuckFleet) {
		f.endLease()
		require.Equal(f, [2]int{2, 0}, f.running())
		require.Contains(f, f.metrics(0), `clatter_shards{group="app/tenants",state="stuck"} 1`)
		f.release()
		pass(2 * time.Second)
		require.Equal(f, map[shard.State]int{shard.Running: 2}, f.status().States)
		require.Equal(f, [2]int{2, 0}, f.running())
	})
}

func TestAStuckFunctionWhoseLockIsRevokedDoesNotKeepItsShard(t *testing.T) {
	inStuckFleet(t, 1, oneShard, func(f *stuckFleet) {
		require.NoError(f, f.Node(0).Mutex(shard.Prefix+"app%2Ftenants/0").Revoke(f.Context(), 0, "test"))
		pass(15 * time.Second)
		require.Equal(f, [2]int{1, 0}, f.running())
	})
}

func TestAStuckFunctionCountsAgainstTheCapWhileOtherNodesHaveRoom(t *testing.T) {
	inStuckFleet(t, 3, shard.Config{Count: 5, MaxPerNode: 2}, func(f *stuckFleet) {
		f.endLease()
		require.Equal(f, [2]int{1, 4}, f.running())
	})
}

func TestAStuckFunctionWithALeaseHoldsUpNoOtherShardUnderACap(t *testing.T) {
	inStuckFleet(t, 2, shard.Config{Count: 2, MaxPerNode: 1}, func(f *stuckFleet) {
		require.NoError(f, f.groups[0].Pin(f.Context(), "0", f.Node(1-f.node).Name()))
		pass(4 * time.Second)
		require.Equal(f, [2]int{0, 1}, f.running())
		f.release()
		pass(3 * time.Second)
		require.Equal(f, [2]int{1, 1}, f.running())
	})
}
