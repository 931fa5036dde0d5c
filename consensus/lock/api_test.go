package lock_test

import (
	"context"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/numbertest"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestAHolderIsAskedFirstAndHasTheGraceToLetGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := cluster(t, 3)
		h, err := c.Node(0).Mutex("m").Lock(t.Context())
		require.NoError(t, err)
		began := time.Now()
		require.NoError(t, c.Node(1).Mutex("m").Revoke(t.Context(), 2*time.Second, "upgrade"))
		<-h.RevokeRequested()
		require.Less(t, time.Since(began), time.Second)
		require.True(t, h.Valid(), "it is asked, and not told")
		<-h.Context().Done()
		require.GreaterOrEqual(t, time.Since(began), 2*time.Second)
		require.ErrorIs(t, context.Cause(h.Context()), lock.ErrRevoked)
		require.ErrorContains(t, context.Cause(h.Context()), "upgrade")
		require.NoError(t, h.Unlock(t.Context()))
		_, err = c.Node(1).Mutex("m").TryLock(t.Context())
		require.NoError(t, err, "free as soon as it has let go")
	})
}

func TestSeveralLocksAreTakenAllOrNone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		b, err := n.Mutex("b").Lock(t.Context())
		require.NoError(t, err)
		_, err = n.LockAll(t.Context(), []string{"c", "a", "b"}, lock.NoWait())
		require.ErrorIs(t, err, lock.ErrLocked)
		granted := make(chan *lock.Hold, 1)
		go func() {
			h, err := n.LockAll(context.WithoutCancel(t.Context()), []string{"c", "a", "b", "a"})
			if err != nil {
				t.Error(err)
			}
			granted <- h
		}()
		time.Sleep(time.Second)
		info, err := n.Mutex("a").Info(t.Context())
		require.NoError(t, err)
		require.Equal(t, [2]int{0, 1}, [2]int{info.Holding, info.Waiting}, "it has none before it has all")
		require.NoError(t, b.Unlock(t.Context()))
		h := <-granted
		base := numbertest.Base(t, n)
		require.Equal(t, map[string]lock.Token{"a": base + 1, "b": base + 2, "c": base + 1}, maps.Collect(h.Tokens()))
		require.NoError(t, h.Unlock(t.Context()))
		for _, name := range []string{"a", "b", "c"} {
			_, err := n.Mutex(name).TryLock(t.Context())
			require.NoError(t, err)
		}
	})
}

func TestAResizedSemaphoreTurnsAwayWhoWantsMore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		s := n.Semaphore("s", 3)
		h, err := s.Acquire(t.Context(), 2)
		require.NoError(t, err)
		require.Zero(t, h.Token())
		first := numbertest.Base(t, n) + 1
		require.Equal(t, map[string]lock.Token{"s#0": first, "s#1": first}, maps.Collect(h.Tokens()))
		_, err = s.Acquire(t.Context(), 4)
		require.ErrorIs(t, err, lock.ErrTooMany)
		waited := make(chan error, 1)
		go func() { _, err := s.Acquire(context.WithoutCancel(t.Context()), 3); waited <- err }()
		time.Sleep(time.Second)
		require.NoError(t, s.Resize(t.Context(), 2))
		require.ErrorIs(t, <-waited, lock.ErrTooMany)
		require.True(t, h.Valid(), "what is held stays held")
		_, err = n.Semaphore("s", 5).Acquire(t.Context(), 1)
		var other *lock.MismatchError
		require.ErrorAs(t, err, &other)
		require.Equal(t, lock.MismatchError{Want: 5, Have: 2}, *other)
	})
}

func TestBadNamesAreInvalidForEveryCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, other := nodetest.Single(t), nodetest.Single(t)
		sent := func(_ any, err error) error { return err }
		foreign, err := other.Session(t.Context(), time.Minute)
		require.NoError(t, err)
		l, err := n.Election("e").Campaign(t.Context(), nil)
		require.NoError(t, err)
		calls := map[string]error{
			"too large a value":  l.Announce(t.Context(), make([]byte, 64<<10+1)),
			"a foreign session":  sent(n.Election("f").Campaign(t.Context(), nil, election.WithSession(foreign))),
			"a campaign's value": sent(n.Election("f").Campaign(t.Context(), make([]byte, 64<<10+1))),
		}
		for _, name := range []string{"", "a\nb", "\xff", string(make([]byte, 257))} {
			m, s := n.RWMutex(name), n.Semaphore(name, 2)
			calls["Revoke "+name] = m.Revoke(t.Context(), 0, "")
			calls["RevokeUnsafe "+name] = m.RevokeUnsafe(t.Context(), "")
			calls["Info "+name] = sent(m.Info(t.Context()))
			calls["RLock "+name] = sent(m.RLock(t.Context()))
			calls["TryRLock "+name] = sent(m.TryRLock(t.Context()))
			calls["Acquire "+name] = sent(s.Acquire(t.Context(), 1))
			calls["TryAcquire "+name] = sent(s.TryAcquire(t.Context(), 1))
			calls["Resize "+name] = s.Resize(t.Context(), 1)
			calls["Semaphore.Info "+name] = sent(s.Info(t.Context()))
		}
		for what, err := range calls {
			require.ErrorIs(t, err, consensus.ErrInvalid, "%q", what)
		}
		require.NoError(t, l.Announce(t.Context(), make([]byte, 64<<10)))
	})
}
