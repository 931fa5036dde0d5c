package nodetest_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/internal/test/kit/numbertest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestARollingRestartOfAllNodesKeepsEveryLock(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		name := func(i int) string { return fmt.Sprint("shard/", i) }
		var sessions [3]*session.Session
		for i := range sessions {
			s, err := c.Node(i).Session(t.Context(), 5*time.Second)
			require.NoError(t, err)
			_, err = c.Node(i).Mutex(name(i)).Lock(t.Context(), lock.WithSession(s))
			require.NoError(t, err)
			sessions[i] = s
		}
		for i, s := range sessions {
			next := c.Node((i + 1) % 3)
			ctx, cancel := context.WithCancel(t.Context())
			line := make(chan error, 1)
			go func() { _, err := next.Mutex(name(i)).Lock(ctx); line <- err }() // it would like to have it

			id, secret := s.ID(), s.Secret() // a real program writes them down
			require.NoError(t, s.Suspend(t.Context()))
			require.NoError(t, c.Node(i).Leave(t.Context()))
			c.Restart(i)
			began := time.Now()
			s, err := c.Node(i).Resume(t.Context(), id, secret)
			require.NoError(t, err)
			h, err := c.Node(i).Mutex(name(i)).Lock(t.Context(), lock.WithSession(s))
			require.NoError(t, err)
			require.Less(t, time.Since(began), 2*time.Second, "nothing is waited for but the cluster")
			require.Equal(t, numbertest.Base(t, c.Node(i))+2, h.Token())
			require.NoError(t, h.Verify(t.Context()))
			cancel()
			require.ErrorIs(t, <-line, context.Canceled)
		}
	})
}

// Protocol 2, over real nodes: the one before is cut off and believes for as long as it may,
// while leaders change.
func TestASessionThatIsTakenOverHasOneOwnerAtATime(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 5, nodetest.Configure(clients))
		var believers atomic.Int32
		hold := func(i int, s *session.Session) *lock.Hold {
			h, err := c.Node(i).Mutex("m").Lock(t.Context(), lock.WithSession(s))
			require.NoError(t, err)
			require.EqualValues(t, 1, believers.Add(1), "n%d believes beside another", i)
			context.AfterFunc(h.Context(), func() { believers.Add(-1) })
			return h
		}
		s, err := c.Node(3).Session(t.Context(), 5*time.Second)
		require.NoError(t, err)
		h := hold(3, s)
		for turn := range 4 {
			from, to := 3+turn%2, 4-turn%2
			c.Isolate(from)
			go func() { // beside the takeover
				time.Sleep(time.Second)
				lead := c.Index(c.WaitLeader(t.Context()))
				c.Pause(lead, 2*time.Second)
			}()
			next, err := c.Node(to).Resume(t.Context(), s.ID(), s.Secret())
			require.NoError(t, err)
			require.False(t, h.Valid())
			again := hold(to, next)
			require.Equal(t, h.Token()+1, again.Token())
			s, h = next, again
			c.Heal()
			time.Sleep(5 * time.Second)
			require.True(t, h.Valid(), "what the one before says now changes nothing")
		}
	})
}

func TestAResumeWithoutAQuorumSaysWhatHasHappened(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		s, err := c.Node(0).Session(t.Context(), 10*time.Second)
		require.NoError(t, err)
		require.NoError(t, s.Suspend(t.Context()))
		c.Isolate(1)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		_, err = c.Node(1).Resume(ctx, s.ID(), s.Secret())
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.True(t, errors.Is(err, consensus.ErrNoQuorum) != errors.Is(err, consensus.ErrUnknown), "%v", err)
		c.Heal()
		s, err = c.Node(1).Resume(t.Context(), s.ID(), s.Secret())
		require.NoError(t, err)
		require.True(t, s.Valid())
	})
}
