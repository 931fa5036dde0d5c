package lock_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/numbertest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
)

const (
	roundTrip = 10 * time.Millisecond
	oneCall   = 2 * roundTrip // of a follower: to the leader and back, and a commit
)

var retain = lock.Retain(time.Minute)

// pair is the two followers of a cluster whose links take roundTrip.
type pair struct {
	*nodetest.Cluster
	t      *testing.T
	a, b   *node.Node
	leader int
}

func withPair(t *testing.T, test func(*testing.T, context.Context, pair)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := cluster(t, 3)
		leader := c.Index(c.WaitLeader(t.Context()))
		p := pair{c, t, c.Node((leader + 1) % 3), c.Node((leader + 2) % 3), leader}
		c.SetLinks(memnet.Rule{Delay: roundTrip / 2})
		for range 5 { // opens the sessions, and lets QUIC learn the delay
			p.use(p.a, "first")
			p.use(p.b, "first")
		}
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		test(t, ctx, p)
	})
}

func (p pair) must(h *lock.Hold, err error) *lock.Hold {
	p.t.Helper()
	require.NoError(p.t, err)
	return h
}

// use locks and unlocks.
func (p pair) use(n *node.Node, name string, opts ...lock.Option) lock.Token {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), 3*ttl)
	defer cancel()
	h := p.must(n.Mutex(name).Lock(ctx, opts...))
	require.NoError(p.t, h.Unlock(ctx))
	return h.Token()
}

// held returns the locks that are held once the commands under way have arrived.
func (p pair) held() (names []string) {
	p.t.Helper()
	time.Sleep(3 * oneCall)
	for info, err := range p.b.Admin().Holds(p.t.Context(), "") {
		require.NoError(p.t, err)
		if info.Holding > 0 {
			names = append(names, info.Name)
		}
	}
	return names
}

func elapsed(fn func()) time.Duration {
	began := time.Now()
	fn()
	return time.Since(began)
}

func TestAnAsyncUnlockReturnsAtOnceAndPrecedesTheNodesNextRequest(t *testing.T) {
	withPair(t, func(t *testing.T, ctx context.Context, p pair) {
		base := numbertest.Base(t, p.a)
		for i := range lock.Token(5) {
			took := elapsed(func() { require.Equal(t, base+i+1, p.use(p.a, "m", lock.AsyncUnlock(), lock.NoWait())) })
			require.Less(t, took, oneCall+roundTrip)
		}
		require.Empty(t, p.held(), "no command followed the last release")

		// None of these is retained.
		for _, take := range []func() (*lock.Hold, error){
			func() (*lock.Hold, error) { return p.a.RWMutex("m").RLock(ctx, retain) },
			func() (*lock.Hold, error) { return p.a.LockAll(ctx, []string{"l", "m"}, retain) },
			func() (*lock.Hold, error) { return p.a.Mutex("m").Lock(ctx, retain, lock.WithTTL(ttl)) },
			func() (*lock.Hold, error) { return p.a.Mutex("m").Lock(ctx, retain, lock.WithMaxHold(time.Hour)) },
			func() (*lock.Hold, error) { return p.a.Semaphore("m", 2).Acquire(ctx, 2, retain, lock.NoWait()) },
			func() (*lock.Hold, error) {
				return p.a.RWMutex("m").Downgrade(ctx, p.must(p.a.Mutex("m").Lock(ctx, retain)))
			},
		} {
			h := p.must(take())
			require.Zero(t, elapsed(func() { require.NoError(t, h.Unlock(ctx)) }))
			require.ErrorIs(t, context.Cause(h.Context()), lock.ErrReleased)
			p.use(p.a, "m", lock.NoWait())
			require.NoError(t, p.must(take()).Unlock(ctx))
			require.Empty(t, p.held())
		}
	})
}

func TestTryLockSucceedsWhileTheNodesOwnReleaseIsBehindWrites(t *testing.T) {
	testsize.Medium(t)
	withPair(t, func(t *testing.T, ctx context.Context, p pair) {
		h := p.must(p.a.Mutex("m").Lock(ctx, lock.AsyncUnlock()))
		var wg sync.WaitGroup
		defer wg.Wait()
		for range 6 {
			wg.Go(func() {
				_, err := p.a.KV("").Put(ctx, "k", make([]byte, 128<<10))
				assert.NoError(t, err)
			})
		}
		synctest.Wait()
		require.NoError(t, h.Unlock(ctx))
		p.use(p.a, "m", lock.NoWait())
	})
}

func TestAnAsyncReleaseAndARecallSurviveTheLeadersCrash(t *testing.T) {
	withPair(t, func(t *testing.T, ctx context.Context, p pair) {
		p.use(p.a, "retained", retain)
		witness := p.must(p.a.Mutex("witness").Lock(ctx))
		h := p.must(p.a.Mutex("m").Lock(ctx, lock.AsyncUnlock()))
		p.Crash(p.leader)
		require.Zero(t, elapsed(func() { require.NoError(t, h.Unlock(ctx)) }))
		p.use(p.b, "m")
		p.use(p.b, "retained")
		require.True(t, witness.Valid(), "the locks were not freed by the end of the session")
	})
}

func TestUnlockedLocksAreFreeAfterCloseLeaveAndSuspend(t *testing.T) {
	for _, how := range []string{"Close", "Leave", "Suspend"} {
		t.Run(how, func(t *testing.T) {
			withPair(t, func(t *testing.T, ctx context.Context, p pair) {
				s, err := p.a.Session(ctx, time.Hour)
				require.NoError(t, err)
				p.use(p.a, "retained", retain, lock.WithSession(s))
				p.use(p.a, "async", lock.AsyncUnlock(), lock.WithSession(s))
				p.use(p.a, "own", lock.AsyncUnlock(), lock.WithTTL(time.Hour))
				stop := map[string]func(context.Context) error{
					"Close": func(context.Context) error { return p.a.Close() }, "Leave": p.a.Leave, "Suspend": s.Suspend,
				}
				require.NoError(t, stop[how](ctx))
				require.Empty(t, p.held())
			})
		})
	}
}

func TestARetainedLockIsRetakenWithoutACallUntilItIsIdleTooLong(t *testing.T) {
	withPair(t, func(t *testing.T, ctx context.Context, p pair) {
		brief, m := lock.Retain(time.Second), p.a.Mutex("m")
		old := p.must(m.Lock(ctx, brief))
		require.NoError(t, old.Unlock(ctx))
		for range 3 {
			time.Sleep(700 * time.Millisecond)
			require.Zero(t, elapsed(func() { require.Equal(t, old.Token(), p.use(p.a, "m", brief)) }))
		}
		h := p.must(m.TryLock(ctx, brief))
		require.NoError(t, old.Unlock(ctx), "a repeated Unlock leaves the later hold alone")
		require.False(t, old.Valid())
		time.Sleep(2 * time.Second)
		require.NoError(t, h.Verify(ctx))
		require.NoError(t, h.Unlock(ctx))
		require.Len(t, p.held(), 1)
		time.Sleep(time.Second)
		require.Empty(t, p.held())

		for _, idle := range []time.Duration{-1, 0, 5, time.Hour} {
			_, err := m.Lock(ctx, lock.Retain(idle))
			require.ErrorIs(t, err, consensus.ErrInvalid)
		}
	})
}

func TestEveryOtherRequestGetsAnIdleRetainedLock(t *testing.T) {
	withPair(t, func(t *testing.T, ctx context.Context, p pair) {
		for _, c := range []struct {
			calls int
			take  func() (*lock.Hold, error)
		}{
			{2, func() (*lock.Hold, error) { return p.b.Mutex("m").Lock(ctx) }},
			{2, func() (*lock.Hold, error) { return p.b.Mutex("m").TryLock(ctx) }},
			{2, func() (*lock.Hold, error) { return p.b.RWMutex("m").TryRLock(ctx) }},
			{2, func() (*lock.Hold, error) { return p.b.LockAll(ctx, []string{"l", "m"}, lock.NoWait()) }},
			{1, func() (*lock.Hold, error) { return p.a.Mutex("m").TryLock(ctx) }},
			{1, func() (*lock.Hold, error) { return p.a.Mutex("m").TryLock(ctx, retain, lock.WithOwner("another")) }},
		} {
			token := p.use(p.a, "m", retain, lock.WithLockDelay(time.Hour))
			began := time.Now()
			h := p.must(c.take())
			require.Less(t, time.Since(began), time.Duration(c.calls)*oneCall+roundTrip/2)
			require.NotEqual(t, token, h.Token())
			require.NoError(t, h.Unlock(ctx))
		}
		require.NoError(t, p.b.Mutex("m").Revoke(ctx, time.Hour, "idle"))
		require.Empty(t, p.held())
	})
}

func TestARetainedLockInUseExcludesOthersAndServesThemInOrder(t *testing.T) {
	withPair(t, func(t *testing.T, ctx context.Context, p pair) {
		p.use(p.a, "m", retain)
		h := p.must(p.a.Mutex("m").Lock(ctx, retain))
		for _, limit := range []time.Duration{time.Second, 2 * oneCall} { // only the first waits for the recall
			began := time.Now()
			_, err := p.b.Mutex("m").TryLock(ctx)
			require.ErrorIs(t, err, lock.ErrLocked)
			require.Less(t, time.Since(began), limit)
		}
		var wg sync.WaitGroup
		for i, n := range []*node.Node{p.a, p.b, p.a, p.b} {
			wg.Go(func() { assert.Equal(t, h.Token()+lock.Token(i+1), p.use(n, "m", retain)) })
			time.Sleep(oneCall)
		}
		select {
		case <-h.RevokeRequested():
			t.Error("a recall is not a revocation")
		default:
		}
		require.NoError(t, h.Unlock(ctx))
		require.Equal(t, h.Token()+5, p.use(p.a, "m", retain))
		wg.Wait()
	})
}

// Programs use TryLock to take locks out of order, and back off if it fails.
func TestATryLockThatAwaitsARecallIsNoPartOfADeadlock(t *testing.T) {
	withPair(t, func(t *testing.T, ctx context.Context, p pair) {
		x, y := p.must(p.a.Mutex("x").Lock(ctx, retain)), p.must(p.b.Mutex("y").Lock(ctx))
		var wg sync.WaitGroup
		defer wg.Wait()
		wg.Go(func() {
			_, err := p.b.Mutex("x").TryLock(y.Context())
			assert.ErrorIs(t, err, lock.ErrLocked)
			assert.NoError(t, y.Unlock(ctx))
		})
		time.Sleep(4 * oneCall)
		p.must(p.a.Mutex("y").Lock(x.Context()))
	})
}

func TestALocalLoopDoesNotStarveAnotherNode(t *testing.T) {
	withPair(t, func(t *testing.T, ctx context.Context, p pair) {
		ctx, stop := context.WithCancel(ctx)
		var wg sync.WaitGroup
		defer wg.Wait()
		defer stop()
		wg.Go(func() {
			for p.a.Mutex("m").Do(ctx, func(context.Context, *lock.Hold) error { time.Sleep(time.Millisecond); return nil }, retain) == nil {
				continue
			}
		})
		for range 3 {
			time.Sleep(5 * oneCall)
			require.Less(t, elapsed(func() { p.use(p.b, "m", lock.AsyncUnlock()) }), 2*oneCall+roundTrip/2)
		}
	})
}

type savedGuard struct{ guard consensus.Guard }

func (g savedGuard) Guard() consensus.Guard { return g.guard }

func TestNoWriteOfAnEndedHoldIsAppliedUnderTheNextLocalOne(t *testing.T) {
	withPair(t, func(t *testing.T, ctx context.Context, p pair) {
		m, keys := p.a.Mutex("m"), p.a.KV("")
		first := p.must(m.Lock(ctx, retain))
		require.NoError(t, first.Unlock(ctx))
		second := p.must(m.Lock(ctx, retain))
		_, err := keys.Put(ctx, "k", nil, kv.Guard(first))
		require.ErrorIs(t, err, lock.ErrStaleToken)
		saved := savedGuard{second.Guard()}
		_, err = keys.Put(ctx, "k", nil, kv.Guard(saved))
		require.NoError(t, err)
		require.NoError(t, second.Unlock(ctx))
		third := p.must(m.Lock(ctx, retain))
		_, err = keys.Put(ctx, "k", nil, kv.Guard(saved))
		require.ErrorIs(t, err, lock.ErrStaleToken)

		hurried, cancel := context.WithTimeout(ctx, time.Millisecond)
		defer cancel()
		_, err = keys.Put(hurried, "late", nil)
		require.ErrorIs(t, err, consensus.ErrUnknown)
		require.NoError(t, third.Unlock(ctx))
		require.Greater(t, p.use(p.a, "m", retain), third.Token())
	})
}

func TestARetakenHoldNestsDeadlocksAndEndsLikeAnyOther(t *testing.T) {
	withPair(t, func(t *testing.T, ctx context.Context, p pair) {
		retaken := func(name string) *lock.Hold {
			token := p.use(p.a, name, retain)
			h := p.must(p.a.Mutex(name).Lock(ctx, retain))
			require.Equal(t, token, h.Token())
			return h
		}
		h := retaken("m")
		require.NoError(t, p.must(p.a.Mutex("m").Lock(h.Context(), retain, lock.Reentrant())).Unlock(ctx))
		_, err := p.a.Mutex("m").Lock(h.Context(), retain)
		require.ErrorIs(t, err, lock.ErrDeadlock)

		// A wait that outlasts its hold does not make a cycle through the idle lock.
		h, other := retaken("outer"), p.must(p.b.Mutex("inner").Lock(ctx))
		var wg sync.WaitGroup
		wg.Go(func() { p.must(p.a.Mutex("inner").Lock(context.WithoutCancel(h.Context()))) })
		time.Sleep(2 * oneCall)
		require.NoError(t, h.Unlock(ctx))
		time.Sleep(oneCall)
		p.must(p.b.Mutex("outer").Lock(other.Context()))
		require.NoError(t, other.Unlock(ctx))
		wg.Wait()

		revoked := retaken("revoked").Context()
		require.NoError(t, p.b.Mutex("revoked").Revoke(ctx, 0, ""))
		time.Sleep(oneCall)
		require.ErrorIs(t, context.Cause(revoked), lock.ErrRevoked)

		lost := retaken("lost").Context()
		p.use(p.a, "idle", retain)
		p.Isolate(p.Index(p.a.Name()))
		p.must(p.b.Mutex("idle").Lock(ctx))
		require.ErrorIs(t, context.Cause(lost), lock.ErrLost)
		hurried, cancel := context.WithTimeout(ctx, oneCall)
		defer cancel()
		_, err = p.a.Mutex("idle").Lock(hurried, retain)
		require.ErrorIs(t, err, consensus.ErrNoQuorum)
	})
}

func TestRetainedLocksAndBackgroundReleasesAreBounded(t *testing.T) {
	testsize.Medium(t)
	withPair(t, func(t *testing.T, ctx context.Context, p pair) {
		const bound = 1024
		holds := make([]*lock.Hold, 2*bound+1)
		var wg sync.WaitGroup
		for i := range holds {
			wg.Go(func() { holds[i] = p.must(p.a.Mutex(fmt.Sprint(i)).Lock(ctx, retain)) })
		}
		wg.Wait()
		waited := 0
		for _, h := range holds {
			if elapsed(func() { require.NoError(t, h.Unlock(ctx)) }) > 0 {
				waited++
			}
		}
		require.Equal(t, 1, waited)
		require.Len(t, p.held(), bound)
	})
}

func TestRetainedLocksLeaveHalfOfTheClustersLimitFree(t *testing.T) {
	withPair(t, func(t *testing.T, ctx context.Context, p pair) {
		require.NoError(t, p.a.Admin().SetLimit(ctx, node.LimitHolds, 10))
		for i := range 20 {
			p.use(p.a, fmt.Sprint(i), retain)
		}
		require.Len(t, p.held(), 5)
	})
}

func BenchmarkRetainedLock(b *testing.B) {
	ctx := b.Context()
	n := alone(ctx)
	defer func() { _ = n.Close() }()
	require.NoError(b, n.Ready(ctx))
	m := n.Mutex("m")
	b.Run("Lock", func(b *testing.B) {
		for b.Loop() {
			if h, err := m.Lock(ctx, retain); err != nil || h.Unlock(ctx) != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("Do", func(b *testing.B) {
		for b.Loop() {
			if err := m.Do(ctx, func(context.Context, *lock.Hold) error { return nil }, retain); err != nil {
				b.Fatal(err)
			}
		}
	})
}
