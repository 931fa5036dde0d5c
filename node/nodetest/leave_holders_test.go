package nodetest_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// bareHold takes something without Do or Run.
type bareHold func(context.Context, *node.Node) (held context.Context, release func(context.Context) error, err error)

func bareLock(name string, opts ...lock.Option) bareHold {
	return func(ctx context.Context, n *node.Node) (context.Context, func(context.Context) error, error) {
		h, err := n.Mutex(name).Lock(ctx, opts...)
		return h.Context(), h.Unlock, err
	}
}

// succession is what became of a hold whose node has stopped.
type succession struct {
	overlap atomic.Bool
	granted chan time.Time
}

// holdWithSuccessor lets node 1 hold, and need stopping to stop, while node 0 waits for its turn.
func holdWithSuccessor(t *testing.T, c *nodetest.Cluster, first, next bareHold, stopping time.Duration) *succession {
	held, release, err := first(t.Context(), c.Node(1))
	require.NoError(t, err)

	s := &succession{granted: make(chan time.Time, 1)}
	var stopped atomic.Bool
	context.AfterFunc(held, func() {
		time.Sleep(stopping)
		stopped.Store(true)
		_ = release(t.Context())
	})
	go func() {
		_, _, err := next(t.Context(), c.Node(0))
		s.overlap.Store(err != nil || !stopped.Load())
		s.granted <- time.Now()
	}()
	return s
}

// voterAndMember starts two nodes, of which node 0 serves whatever happens to node 1.
func voterAndMember(t *testing.T, logs *logtest.Buffer) *nodetest.Cluster {
	return nodetest.New(t, 2, nodetest.Configure(func(i int, cfg *node.Config) {
		cfg.Expect, cfg.NonVoter, cfg.FoundAlone = 1-i, i == 1, i == 0
		cfg.Logger = slog.New(slog.NewTextHandler(logs, nil))
	}))
}

func TestLeaveHandsOverEachKindOfHoldWhenItsHolderHasStopped(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := voterAndMember(t, new(logtest.Buffer))
		permit := func(ctx context.Context, n *node.Node) (context.Context, func(context.Context) error, error) {
			h, err := n.Semaphore("permit", 1).Acquire(ctx, 1)
			return h.Context(), h.Unlock, err
		}
		leader := func(ctx context.Context, n *node.Node) (context.Context, func(context.Context) error, error) {
			l, err := n.Election("leader").Campaign(ctx, nil)
			return l.Context(), l.Resign, err
		}
		reader := func(ctx context.Context, n *node.Node) (context.Context, func(context.Context) error, error) {
			h, err := n.RWMutex("reader").RLock(ctx)
			return h.Context(), h.Unlock, err
		}
		all := map[string]*succession{}
		for name, pair := range map[string][2]bareHold{
			"mutex":       {bareLock("mutex"), bareLock("mutex")},
			"own session": {bareLock("ttl", lock.WithTTL(time.Minute)), bareLock("ttl")},
			"retained":    {bareLock("kept", lock.Retain(time.Minute)), bareLock("kept")},
			"reader":      {reader, bareLock("reader")},
			"permit":      {permit, permit},
			"leader":      {leader, leader},
		} {
			all[name] = holdWithSuccessor(t, c, pair[0], pair[1], 300*time.Millisecond)
		}
		time.Sleep(time.Second)

		began := time.Now()
		require.NoError(t, c.Node(1).Leave(leaveBudget(t, 25*time.Second)))
		require.Less(t, time.Since(began), time.Second, "nobody is left to wait for")
		for name, s := range all {
			require.Less(t, (<-s.granted).Sub(began), time.Second, name)
			require.False(t, s.overlap.Load(), name)
		}
	})
}

func TestLocksThatAreNeverUnlockedDelayLeaveByOneSecondInAll(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := voterAndMember(t, new(logtest.Buffer))
		for i := range 5 {
			_, err := c.Node(1).Mutex(fmt.Sprint(i)).Lock(t.Context(), lock.WithTTL(time.Minute))
			require.NoError(t, err)
		}

		began := time.Now()
		require.NoError(t, c.Node(1).Leave(context.Background()))
		require.InDelta(t, 1.25, time.Since(began).Seconds(), 0.25)
		for i := range 5 {
			_, err := c.Node(0).Mutex(fmt.Sprint(i)).TryLock(t.Context())
			require.NoError(t, err)
		}
	})
}

func TestLeaveDoesNotWaitForALockThatIsOnlyRetained(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		h, err := n.Mutex("m").Lock(t.Context(), lock.Retain(time.Minute))
		require.NoError(t, err)
		require.NoError(t, h.Unlock(t.Context()))

		began := time.Now()
		require.NoError(t, n.Leave(context.Background()))
		require.Less(t, time.Since(began), time.Second)
	})
}

func TestAHolderKeepsItsSecondWhenItsNodeHasNoTimeToWait(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	for name, stop := range map[string]func(*testing.T, *node.Node, *logtest.Buffer){
		"short deadline": func(t *testing.T, n *node.Node, logs *logtest.Buffer) {
			_ = n.Leave(leaveBudget(t, 500*time.Millisecond)) // gossip has too little time as well
			require.Equal(t, 1, logs.Count("give Leave more time"))
		},
		"cancelled": func(t *testing.T, n *node.Node, _ *logtest.Buffer) {
			ctx, cancel := context.WithCancel(t.Context())
			cancel()
			require.ErrorIs(t, n.Leave(ctx), context.Canceled)
		},
		"Close": func(t *testing.T, n *node.Node, _ *logtest.Buffer) { require.NoError(t, n.Close()) },
		"Close during Leave": func(t *testing.T, n *node.Node, _ *logtest.Buffer) {
			time.AfterFunc(100*time.Millisecond, func() { _ = n.Close() })
			require.NoError(t, n.Leave(context.Background()))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var logs logtest.Buffer
				c := voterAndMember(t, &logs)
				s := holdWithSuccessor(t, c, bareLock("m"), bareLock("m"), 950*time.Millisecond)
				time.Sleep(time.Second)
				stop(t, c.Node(1), &logs)
				<-s.granted
				require.False(t, s.overlap.Load())
			})
		})
	}
}

func TestLeaveWithAnEndedContextHandsOverALockThatIsNeverUnlocked(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := voterAndMember(t, new(logtest.Buffer))
		require.NoError(t, errorOf(c.Node(1).Mutex("m").Lock(t.Context())))

		require.Error(t, c.Node(1).Leave(leaveBudget(t, 0)))
		require.NoError(t, errorOf(c.Node(0).Mutex("m").TryLock(t.Context())))
	})
}

// Leave releases unused holds early if a handler overstays, here half a second after their holders were told.
func TestAHolderKeepsItsSecondBesideAHandlerThatOverstays(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := voterAndMember(t, new(logtest.Buffer))
		q, err := workqueue.Open[int](c.Node(1), "q", workqueue.Config{})
		require.NoError(t, err)
		_, err = q.Submit(t.Context(), 1)
		require.NoError(t, err)
		go func() {
			_ = q.Handle(t.Context(), func(context.Context, *workqueue.Task[int]) error {
				<-t.Context().Done()
				return nil
			}, workqueue.Workers{N: 1, Drain: time.Minute})
		}()
		s := holdWithSuccessor(t, c, bareLock("m"), bareLock("m"), 950*time.Millisecond)
		time.Sleep(time.Second)

		require.Error(t, c.Node(1).Leave(leaveBudget(t, 2*time.Second)))
		<-s.granted
		require.False(t, s.overlap.Load())
	})
}
