package shard_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue/shard"
)

func TestTheShardsOfALostPlannerRunAgainWithinALeaseAndTwoSeconds(t *testing.T) {
	testsize.Medium(t)
	inFleet(t, 3, shard.Config{Count: 12}, func(f *fleet) {
		lost := (f.Index(f.WaitLeader(f.Context())) + 1) % 3
		f.start(lost)
		f.start((lost+1)%3, (lost+2)%3)
		before := f.placement()
		f.started()
		f.Isolate(lost)
		pass(12 * time.Second)
		require.Len(f, f.placement(), 12)
		require.Len(f, f.started(), 4)
		f.Heal()
		pass(10 * time.Second)
		require.Equal(f, before, f.placement())
	})
}

func TestAMoveToADeadNodeInterruptsNothing(t *testing.T) {
	testsize.Medium(t)
	inFleet(t, 3, shard.Config{Count: 1}, func(f *fleet) {
		f.start(0)
		f.start(1, 2)
		f.Crash(2)
		require.NoError(f, f.groups[0].Move(f.Context(), "0", "n2"))
		pass(3 * time.Second)
		f.requireCounts(1)
	})
}

func TestShardsFailOverInAFullCluster(t *testing.T) {
	inFleet(t, 2, shard.Config{Count: 6}, func(f *fleet) {
		ctx, stop := context.WithCancel(f.Context())
		f.run(ctx, 0)
		pass(time.Second)
		for _, limit := range []node.Limit{node.LimitKeys, node.LimitKeyBytes, node.LimitHolds} {
			require.NoError(f, f.Node(0).Admin().SetLimit(ctx, limit, 1))
		}
		f.start(1)
		f.requireCounts(3, 3)
		stop()
		pass(time.Second)
		f.requireCounts(0, 6)
	})
}

func TestARestoreRepeatsNoTokenWhetherOrNotTheBackupHasTheGroup(t *testing.T) {
	testsize.Medium(t)
	inFleet(t, 1, shard.Config{Count: 2}, func(f *fleet) {
		var without, with bytes.Buffer
		admin := f.Node(0).Admin()
		require.NoError(f, admin.Snapshot(f.Context(), &without))
		f.start(0)
		require.NoError(f, admin.Snapshot(f.Context(), &with))
		for _, backup := range []*bytes.Buffer{&with, &without} {
			require.NoError(f, f.groups[0].Resize(f.Context(), 5))
			pass(time.Second)
			token := f.status().Shards[0].Token
			require.NoError(f, admin.Restore(f.Context(), backup))
			pass(20 * time.Second)
			f.requireCounts(2)
			require.Greater(f, f.status().Shards[0].Token, token)
		}
	})
}

func TestDamagedRecordsAndRevokedLocksAreReplaced(t *testing.T) {
	inFleet(t, 1, shard.Config{Count: 3}, func(f *fleet) {
		f.start(0)
		const prefix = shard.Prefix + "app%2Ftenants/"
		store := f.Node(0).KV(prefix)
		for _, damage := range []string{"null", "{", ""} {
			for e, err := range store.Scan(f.Context(), "state/") {
				require.NoError(f, err)
				if e.Key != "state/spec" {
					require.NoError(f, errOf(store.Put(f.Context(), e.Key, []byte(damage))))
				}
			}
			pass(time.Second)
			require.Equal(f, map[shard.State]int{shard.Running: 3}, f.status().States)
		}
		f.started()
		require.NoError(f, f.Node(0).Mutex(prefix+"1").Revoke(f.Context(), 0, "test"))
		pass(time.Second)
		require.Equal(f, map[string]int{"1": 1}, f.started())
		require.NoError(f, errOf(store.Put(f.Context(), "state/spec", []byte(`{"format":2}`))))
		pass(time.Second)
		f.requireCounts(0)
		require.ErrorContains(f, <-f.run(f.Context(), 0), "newer build")
	})
}

func TestUnderChaosOwnersNeverOverlapAndEveryShardRunsAfterwards(t *testing.T) {
	testsize.Large(t)
	for seed := range testsize.Pick[uint64](2, 40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inFleet(t, 4, shard.Config{TTL: 4 * time.Second}, func(f *fleet) { chaos(f, seed) }, nodetest.Seed(seed))
		})
	}
}

func chaos(f *fleet, seed uint64) {
	require.NoError(f, f.open(0, shard.Config{Count: 16}).Define(f.Context()))
	f.work = func(ctx context.Context, _ string, _ *shard.Shard) error {
		if <-ctx.Done(); errors.Is(context.Cause(ctx), shard.ErrMoved) {
			<-time.After(100 * time.Millisecond)
		}
		return nil
	}
	schedule := nodetest.Schedule{Seed: seed, Kinds: nodetest.AllFaultKinds(), MaxLength: 10 * time.Second}
	f.Chaos(schedule, func(ctx context.Context, i int, n *node.Node) {
		g, err := shard.Open(n, groupName, f.cfg)
		if !assert.NoError(f, err) {
			return
		}
		f.runs.Go(func() { // it outlives the schedule, so that recovery gets no help from a new Run
			if err := g.Run(f.Context(), f.function(n)); err != nil {
				assert.ErrorIs(f, err, consensus.ErrClosed)
			}
		})
		for ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case <-time.After(time.Duration(11+3*i) * time.Second):
				_ = g.Resize(ctx, 8+4*i) // faults may prevent it
			}
		}
	})
	pass(15 * time.Second)
	each := f.status().Count / 4
	f.requireCounts(each, each, each, each)
}
