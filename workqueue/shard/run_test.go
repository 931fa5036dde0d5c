package shard_test

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/numbertest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/workqueue/shard"
)

func TestAJoinMovesTheMinimumAtTheGivenRateAndThenNothingIsWritten(t *testing.T) {
	inFleet(t, 3, shard.Config{Count: 12, MoveRate: 1}, func(f *fleet) {
		f.start(0, 1)
		f.requireCounts(6, 6)
		f.started()
		f.start(2)
		require.Len(f, f.started(), 1)
		pass(3 * time.Second)
		require.Len(f, f.started(), 3)
		f.requireCounts(4, 4, 4)
		for name, node := range f.placement() {
			owner, err := f.groups[2].Owner(f.Context(), name)
			require.NoError(f, err)
			require.Equal(f, shard.Owner{Node: node, Local: node == "n2"}, owner)
		}

		status := f.status()
		before, err := f.Node(0).KV("").Put(f.Context(), "mark", nil)
		require.NoError(f, err)
		pass(15 * time.Second)
		after, err := f.Node(0).KV("").Put(f.Context(), "mark", nil)
		require.NoError(f, err)
		require.Equal(f, before+1, after)
		require.Equal(f, status, f.status())
	})
}

func TestARollingRestartMovesEachShardTwiceAndPassesCheckpointsOn(t *testing.T) {
	testsize.Medium(t)
	inFleet(t, 3, shard.Config{Count: 9}, func(f *fleet) {
		base := numbertest.Base(f, f.Node(0))
		f.work = func(ctx context.Context, _ string, s *shard.Shard) error {
			last, err := s.LastCheckpoint(ctx)
			if f.Context().Err() == nil {
				assert.NoError(f, err)
				assert.Len(f, last, int(s.Token()-base)-1, "one byte from each earlier owner")
			}
			<-ctx.Done()
			<-time.After(200 * time.Millisecond)
			return s.Checkpoint(context.WithoutCancel(ctx), append(last, 0))
		}
		results := []<-chan error{f.run(f.Context(), 0), f.run(f.Context(), 1), f.run(f.Context(), 2)}
		pass(time.Second)
		before := f.placement()
		f.started()
		for i, result := range results {
			require.NoError(f, f.Node(i).Leave(f.Context()))
			require.ErrorIs(f, <-result, consensus.ErrClosed)
			pass(time.Second)
			require.Len(f, f.placement(), 9)
			f.Restart(i)
			require.NoError(f, f.Node(i).Ready(f.Context()))
			f.start(i)
		}
		require.Equal(f, before, f.placement())
		for name, starts := range f.started() {
			require.Equal(f, 2, starts, name)
		}
	})
}

func TestAFunctionThatDoesNotReturnIsReportedAndHoldsUpOnlyItsShard(t *testing.T) {
	inFleet(t, 2, shard.Config{Count: 4, StuckAfter: time.Second, TTL: 3 * time.Second}, func(f *fleet) {
		stuck, release := context.WithCancel(f.Context())
		defer release()
		var old atomic.Pointer[shard.Shard]
		f.work = func(ctx context.Context, node string, s *shard.Shard) error {
			if node == "n0" && old.CompareAndSwap(nil, s) {
				ctx = stuck
			}
			return idle(ctx, node, s)
		}
		ctx, stop := context.WithCancel(f.Context())
		result := f.run(ctx, 0)
		f.start(1)
		stop()
		pass(5 * time.Second)
		f.requireCounts(1, 3)
		require.Equal(f, map[shard.State]int{shard.Running: 3, shard.Stuck: 1}, f.status().States)
		require.Contains(f, f.metrics(0), `clatter_shards{group="app/tenants",state="stuck"} 1`)
		require.Empty(f, result)
		require.NoError(f, errOf(f.Node(0).KV("").Put(f.Context(), "k", nil, kv.Guard(old.Load()))))

		release()
		require.NoError(f, <-result)
		pass(100 * time.Millisecond)
		f.requireCounts(0, 4)
		require.ErrorIs(f, errOf(f.Node(0).KV("").Put(f.Context(), "k", nil, kv.Guard(old.Load()))), lock.ErrStaleToken)
		require.ErrorIs(f, old.Load().Checkpoint(f.Context(), nil), lock.ErrStaleToken)
	})
}

func (f *fleet) metrics(i int) string {
	w := httptest.NewRecorder()
	f.Node(i).Handler().ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	return w.Body.String()
}

func TestAFailingFunctionIsRestartedWithBackoffAndThenTriedElsewhere(t *testing.T) {
	inFleet(t, 2, shard.Config{Count: 4, Grace: 5 * time.Second}, func(f *fleet) {
		var failures atomic.Int32
		f.work = func(ctx context.Context, node string, s *shard.Shard) error {
			if node != "n0" || s.Index() != 1 {
				return idle(ctx, node, s)
			}
			switch failures.Add(1) {
			case 1:
				panic("no disk")
			case 2:
				runtime.Goexit()
			}
			return errors.New("still no disk")
		}
		f.start(0, 1)
		require.Equal(f, "panic: no disk", f.status().Shards[1].Error)
		pass(time.Second)
		require.EqualValues(f, 2, failures.Load())
		pass(3 * time.Second)
		require.Equal(f, map[string]int{"0": 1, "1": 4, "2": 1, "3": 1}, f.started())
		f.requireCounts(1, 3)
		pass(5 * time.Second)
		f.requireCounts(2, 2)
		require.Contains(f, f.metrics(0), `clatter_shard_failures_total{group="app/tenants"} 3`)
	})
}

func TestAResizeNeverGivesAKeyTwoOwners(t *testing.T) {
	inFleet(t, 2, shard.Config{Count: 4}, func(f *fleet) {
		f.work = func(ctx context.Context, _ string, s *shard.Shard) error {
			if <-ctx.Done(); s.Index() == s.Count()-1 {
				<-time.After(2 * time.Second)
			}
			return nil
		}
		f.start(0, 1)
		f.started()
		require.NoError(f, f.groups[0].Resize(f.Context(), 8))
		pass(time.Second)
		require.Len(f, f.started(), 3, "shards that gain no keys do not wait for the slow one")
		pass(3 * time.Second)
		f.requireCounts(4, 4)
		for _, count := range []int{3, 8, 16, 2} {
			require.NoError(f, f.groups[1].Resize(f.Context(), count))
			pass(300 * time.Millisecond)
		}
		pass(5 * time.Second)
		f.requireCounts(1, 1)
		require.Equal(f, f.open(0, shard.Config{Count: 2}).Of("key1"), f.groups[0].Of("key1"))
	})
}

func TestOneNodeRunsMoreShardsThanASessionMayHaveCallsInFlight(t *testing.T) {
	testsize.Large(t)
	inFleet(t, 1, shard.Config{Named: true}, func(f *fleet) {
		names := make([]string, 10_000)
		for i := range names {
			names[i] = fmt.Sprintf("%0*d", shard.MaxName, i)
		}
		require.NoError(f, f.open(0, f.cfg).Add(f.Context(), names...))
		ctx, stop := context.WithCancel(f.Context())
		result := f.run(ctx, 0)
		pass(600 * time.Millisecond) // too short for a retry
		require.Equal(f, map[shard.State]int{shard.Running: len(names)}, f.status().States)
		require.Less(f, len(f.metrics(0)), 100_000)
		stop()
		require.NoError(f, <-result)
		require.Equal(f, map[shard.State]int{shard.Waiting: len(names)}, f.status().States)
	})
}

func TestABatchOfMovesRewritesFewPagesOfThePlan(t *testing.T) {
	inFleet(t, 2, shard.Config{Count: 400}, func(f *fleet) {
		f.start(0, 1)
		require.NoError(f, f.groups[0].Drain(f.Context(), "n1"))
		pass(50 * time.Millisecond)
		pages := 0
		for e, err := range f.Node(0).KV(shard.Prefix).Scan(f.Context(), "app%2Ftenants/state/plan/") {
			require.NoError(f, err)
			if e.Rev != e.Created {
				pages++
			}
		}
		require.Positive(f, pages)
		require.LessOrEqual(f, pages, 5, "for ten moves")
	})
}
