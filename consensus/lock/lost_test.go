package lock_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
)

// apart cuts all nodes from one another until h is lost, and a second longer.
func apart(t *testing.T, h *lock.Hold, partition func(...[]int), heal func()) {
	partition([]int{0}, []int{1}, []int{2})
	<-h.Context().Done()
	time.Sleep(time.Second)
	heal()
}

// Protocol 24. The clock of the cluster has stood still, so it would keep the lock for a lease.
func TestWhatWasLostForWantOfAQuorumIsFreeSoonAfter(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := cluster(t, 3)
		h, err := c.Node(0).Mutex("m").Lock(t.Context())
		require.NoError(t, err)
		own, err := c.Node(0).Mutex("own").Lock(t.Context(), lock.WithTTL(ttl))
		require.NoError(t, err)
		delayed, err := c.Node(0).Mutex("delayed").Lock(t.Context(), lock.WithLockDelay(time.Minute))
		require.NoError(t, err)
		apart(t, h, c.Partition, c.Heal)
		c.WaitLeader(t.Context())
		began := time.Now()
		for _, name := range []string{"m", "own"} {
			_, err = c.Node(1).Mutex(name).Lock(t.Context())
			require.NoError(t, err)
		}
		require.Less(t, time.Since(began), ttl/2)
		require.False(t, own.Valid() || delayed.Valid())
		_, err = c.Node(1).Mutex("delayed").Lock(t.Context())
		require.NoError(t, err)
		require.GreaterOrEqual(t, time.Since(began), time.Minute-time.Second, "it was not given back")
	})
}

func TestWhatWasLostIsNotFreeUnderAFunctionThatStillRuns(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := cluster(t, 3)
		beside, err := c.Node(0).Mutex("beside").Lock(t.Context())
		require.NoError(t, err)
		var returned time.Time
		done := make(chan error, 1)
		go func() {
			done <- c.Node(0).Mutex("m").Do(t.Context(), func(ctx context.Context, _ *lock.Hold) error {
				<-ctx.Done()
				time.Sleep(2 * time.Second) // less than what is left by the cluster's clock, which stood still
				returned = time.Now()
				return nil
			})
		}()
		time.Sleep(100 * time.Millisecond)
		apart(t, beside, c.Partition, c.Heal)
		_, err = c.Node(1).Mutex("beside").Lock(t.Context())
		require.NoError(t, err)
		granted := time.Now()
		require.ErrorIs(t, <-done, lock.ErrLost)
		require.False(t, granted.Before(returned))
	})
}

// Who is told to stop may need longer for that than a lease lasts, as within a Leave of 30 s.
func TestWhoClosesInOrderKeepsItsLocksUntilItsFunctionsHaveReturned(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for name, stop := range map[string]func(context.Context, *node.Node, *session.Session) error{
		"the node":    func(ctx context.Context, n *node.Node, _ *session.Session) error { return n.Leave(ctx) },
		"the session": func(ctx context.Context, _ *node.Node, s *session.Session) error { return s.Close(ctx) },
		"for a while": func(ctx context.Context, _ *node.Node, s *session.Session) error { return s.Suspend(ctx) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := cluster(t, 3)
				i := follower(t, c, 3)
				s, err := c.Node(i).Session(t.Context(), ttl)
				require.NoError(t, err)
				running, done := make(chan struct{}), make(chan error, 2)
				var returned time.Time
				go func() {
					done <- c.Node(i).Mutex("m").Do(t.Context(), func(ctx context.Context, _ *lock.Hold) error {
						close(running)
						<-ctx.Done()
						time.Sleep(5 * ttl)
						returned = time.Now()
						return nil
					}, lock.WithSession(s))
				}()
				<-running
				go func() { done <- stop(t.Context(), c.Node(i), s) }()
				_, err = c.Node((i + 1) % 3).Mutex("m").Lock(t.Context())
				require.NoError(t, err)
				granted := time.Now()
				require.NoError(t, errors.Join(<-done, <-done))
				require.False(t, granted.Before(returned), "the next holder had it %v before", returned.Sub(granted))
			})
		})
	}
}

// To the cluster its node has failed, and nobody waits for the function.
func TestDoSaysThatItsFunctionWasNotAloneAfterTheCloseOfItsNode(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := cluster(t, 3)
		i := follower(t, c, 3)
		run := func(more time.Duration) error {
			return c.Node(i).Mutex("m").Do(t.Context(), func(ctx context.Context, _ *lock.Hold) error {
				require.NoError(t, c.Node(i).Close())
				<-ctx.Done()
				time.Sleep(more)
				return nil
			})
		}
		require.NoError(t, run(time.Second))
		c.Restart(i)
		require.ErrorIs(t, run(2*ttl), lock.ErrLost)
	})
}
