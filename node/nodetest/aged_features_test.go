package nodetest_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/consensus/twophase"
	"github.com/clatter-go/clatter/node"
	catalog "github.com/clatter-go/clatter/node/service"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
	"github.com/clatter-go/clatter/workqueue/shard"
)

// layeredFeatures are those that keep their state in keys and tasks. Each is left in the middle of its work.
type layeredFeatures struct {
	branch     twophase.ID // is prepared, and its transaction is decided
	generation uint64      // the last one of the barrier
}

func useLayeredFeatures(t *testing.T, n *node.Node) *layeredFeatures {
	f, ctx := &layeredFeatures{}, limited(t)
	require.Equal(t, "first", doOnce(t, n, "first"))
	require.NoError(t, n.Latch("latch", 2).CountDown(ctx))
	f.generation = passBarrier(t, n)

	db := &lockedDatabase{}
	require.ErrorIs(t, agedCoordinator(t, n, db).Do(ctx, func(ctx context.Context, tx *twophase.Tx) error {
		return tx.Prepare(ctx, "orders", func(_ context.Context, id twophase.ID) error { db.branch.Store(&id); return nil })
	}), twophase.ErrPending)
	f.branch, ctx = *db.branch.Load(), limited(t)

	services := catalog.Open(n, catalog.Config{})
	defer func() { require.NoError(t, services.Close()) }()
	require.NoError(t, services.Drain(ctx, "api", "127.0.0.1:80", "maintenance"))

	runShard(t, n, func(ctx context.Context, s *shard.Shard) { assert.NoError(t, s.Checkpoint(ctx, []byte("offset 7"))) })

	// The saga completes its first step, and is stopped in the second.
	reached := make(chan struct{})
	s := agedSaga(t, n, func(ctx context.Context) error { close(reached); <-ctx.Done(); return ctx.Err() })
	require.NoError(t, s.Start(limited(t), "run", ""))
	runDuring(t, func(ctx context.Context) error { return s.Handle(ctx, workqueue.Workers{N: 1}) }, func() { awaitClosed(t, reached) })
	return f
}

// check reads the state of each feature, and leaves its work unfinished.
func (f *layeredFeatures) check(t *testing.T, n *node.Node) {
	require.Equal(t, "first", doOnce(t, n, "second"))
	require.Greater(t, passBarrier(t, n), f.generation)

	transactions, err := twophase.Inspect(limited(t), n, "pay")
	require.NoError(t, err)
	require.Len(t, transactions.Decided, 1)

	services := catalog.Open(n, catalog.Config{})
	defer func() { require.NoError(t, services.Close()) }()
	drained, err := services.Lookup(limited(t), "api", catalog.Unhealthy())
	require.NoError(t, err)
	require.Len(t, drained, 1)
	require.Contains(t, drained[0].Reason, "maintenance")

	runShard(t, n, func(ctx context.Context, s *shard.Shard) {
		last, err := s.LastCheckpoint(ctx)
		assert.NoError(t, err)
		assert.Equal(t, "offset 7", string(last))
	})

	run, err := agedSaga(t, n, nil).Get(limited(t), "run")
	require.NoError(t, err)
	require.Equal(t, "a", run.State)
}

// finish completes the work that was left, in a new cluster that has restored the state.
func (f *layeredFeatures) finish(t *testing.T, n *node.Node) {
	latch := n.Latch("latch", 2)
	require.NoError(t, latch.CountDown(limited(t)))
	require.NoError(t, latch.Wait(limited(t)))

	// To the new cluster the branch is foreign, so recovery must leave it to an operator.
	db := &lockedDatabase{}
	db.branch.Store(&f.branch)
	db.writable.Store(true)
	runDuring(t, agedCoordinator(t, n, db).Run, func() {
		require.Never(t, func() bool { return db.branch.Load() == nil }, 10*time.Second, time.Second)
	})

	s := agedSaga(t, n, func(context.Context) error { return nil })
	runDuring(t, func(ctx context.Context) error { return s.Handle(ctx, workqueue.Workers{N: 1}) }, func() {
		run, err := s.Wait(limited(t), "run")
		require.NoError(t, err)
		require.Equal(t, "ab", run.State)
	})
}

func agedCoordinator(t *testing.T, n *node.Node, db twophase.Participant) *twophase.Coordinator {
	c, err := twophase.Open(n, "pay", map[string]twophase.Participant{"orders": db}, twophase.Config{})
	require.NoError(t, err)
	return c
}

func agedSaga(t *testing.T, n *node.Node, second func(context.Context) error) *saga.Saga[string] {
	s, err := saga.Open(n, "order", saga.Config{},
		saga.Step[string]{Name: "a", Do: func(_ context.Context, _ saga.Call, state *string) error { *state += "a"; return nil }},
		saga.Step[string]{Name: "b", Do: func(ctx context.Context, _ saga.Call, state *string) error { *state += "b"; return second(ctx) }},
	)
	require.NoError(t, err)
	return s
}

func doOnce(t *testing.T, n *node.Node, result string) string {
	got, _, err := once.Do(limited(t), n, "charge", func(context.Context, lock.Token) (string, error) { return result, nil })
	require.NoError(t, err)
	return got
}

func passBarrier(t *testing.T, n *node.Node) uint64 {
	b := n.Barrier("barrier", 1)
	generation, err := b.Enter(limited(t))
	require.NoError(t, err)
	require.NoError(t, b.Leave(limited(t), generation))
	return generation
}

// runShard calls use as the owner of the only shard of a group.
func runShard(t *testing.T, n *node.Node, use func(context.Context, *shard.Shard)) {
	g, err := shard.Open(n, "partitions", shard.Config{Count: 1})
	require.NoError(t, err)
	defer g.Close()
	used := make(chan struct{})
	runDuring(t, func(ctx context.Context) error {
		return g.Run(ctx, func(ctx context.Context, s *shard.Shard) error {
			use(ctx, s)
			close(used)
			<-ctx.Done()
			return nil
		})
	}, func() { awaitClosed(t, used) })
}

// runDuring runs a service until wait returns.
func runDuring(t *testing.T, serve func(context.Context) error, wait func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	wg.Go(func() {
		if err := serve(ctx); ctx.Err() == nil {
			t.Errorf("a service returned early: %v", err)
		}
	})
	wait()
}

func awaitClosed(t *testing.T, c <-chan struct{}) {
	t.Helper()
	select {
	case <-c:
	case <-time.After(time.Minute):
		t.Fatal("nothing happened within a minute")
	}
}
