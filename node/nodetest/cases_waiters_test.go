package nodetest_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
)

func TestLK12_ACutHolderStopsBelievingBeforeTheNextIsGranted(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3, nodetest.Configure(short))
		for round := range repeats(10, 100) {
			lead := c.Index(c.WaitLeader(t.Context()))
			holder := (lead + round%2) % 3 // the leader itself every other time
			other := (holder + 1) % 3
			h, err := c.Node(holder).Mutex("k").Lock(t.Context())
			require.NoError(t, err)
			var lost time.Time
			context.AfterFunc(h.Context(), func() { lost = time.Now() })
			time.Sleep(time.Duration(round) * 70 * time.Millisecond)
			cut := time.Now()
			c.Isolate(holder)
			blocked, cancel := context.WithCancel(t.Context())
			var wg sync.WaitGroup
			for i := range 50 { // calls that the cut node cannot make
				wg.Go(func() { _, _ = c.Node(holder).KV("").Put(blocked, fmt.Sprint(i), nil) })
				wg.Go(func() { _ = h.Verify(blocked) })
			}
			next, err := c.Node(other).Mutex("k").Lock(t.Context())
			require.NoError(t, err)
			granted := time.Now()
			synctest.Wait()
			require.False(t, h.Valid())
			require.LessOrEqual(t, lost.Sub(cut), 3*time.Second, "within the TTL")
			require.True(t, lost.Before(granted), "lost %v after the cut, granted %v", lost.Sub(cut), granted.Sub(cut))
			require.Less(t, granted.Sub(cut), 9*time.Second, "1.1 TTL, what a leader has not written down, one election")
			require.Equal(t, h.Token()+1, next.Token())
			cancel()
			wg.Wait()
			c.Heal()
			time.Sleep(5 * time.Second)
			require.False(t, h.Valid(), "false is final")
			require.ErrorIs(t, h.Verify(t.Context()), lock.ErrLost)
			require.NoError(t, h.Unlock(t.Context()))
			require.NoError(t, next.Verify(t.Context()), "an old unlock frees nobody")
			require.NoError(t, next.Unlock(t.Context()))
		}
	})
}

func TestLK13_ATimedOutWaiterBlocksNobody(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for _, heals := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			c := nodetest.New(t, 5, nodetest.Configure(clients), nodetest.Configure(short))
			a, err := c.Node(0).Mutex("k").Lock(t.Context())
			require.NoError(t, err)
			rng := rand.New(rand.NewPCG(13, 13))
			var wg sync.WaitGroup
			for i := range 50 {
				patience := time.Duration(10+rng.IntN(490)) * time.Millisecond
				wg.Go(func() {
					ctx, cancel := context.WithTimeout(t.Context(), patience)
					defer cancel()
					_, err := c.Node(2 + i%3).Mutex("k").Lock(ctx)
					if !errors.Is(err, context.DeadlineExceeded) {
						t.Error(err)
					}
				})
			}
			time.Sleep(200 * time.Millisecond)
			c.Isolate(4) // a third of them, before they can say that they go
			wg.Wait()
			if heals {
				c.Heal()
				time.Sleep(time.Second)
			} else {
				time.Sleep(6 * time.Second)
			}
			info, err := c.Node(1).Mutex("k").Info(t.Context())
			require.NoError(t, err)
			require.Empty(t, info.Waiters)
			require.NoError(t, a.Unlock(t.Context()))
			free(t, c.Node(1).Mutex("k"), time.Second, "D acquires within 1 s")
		})
	}
}

// The answer of the release is lost, then the request itself.
func TestLK14_AReleaseWhoseResultIsNotKnownIsRepeated(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3, nodetest.Configure(func(_ int, c *node.Config) { c.SessionTTL = time.Minute }))
		lead := c.Index(c.WaitLeader(t.Context()))
		holder, other := (lead+1)%3, (lead+2)%3
		for _, mute := range []func(voter int){
			func(voter int) { c.OneWay(voter, holder) },
			func(voter int) { c.OneWay(holder, voter) },
		} {
			h, err := c.Node(holder).Mutex("k").Lock(t.Context())
			require.NoError(t, err)
			mute(lead)
			mute(other) // or it would pass the call on
			ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
			require.ErrorIs(t, h.Unlock(ctx), consensus.ErrUnknown)
			cancel()
			require.False(t, h.Valid())
			time.Sleep(20 * time.Second) // connections die, and the request with them
			c.Heal()
			ctx, cancel = context.WithTimeout(t.Context(), 10*time.Second)
			next, err := c.Node(other).Mutex("k").Lock(ctx)
			cancel()
			require.NoError(t, err, "freed in the background")
			require.Equal(t, h.Token()+1, next.Token())
			require.NoError(t, h.Unlock(t.Context()), "again")
			require.NoError(t, next.Verify(t.Context()), "it never frees another's grant")
			require.NoError(t, next.Unlock(t.Context()))
		}
	})
}

// looping takes a lock for d, over and over, until stop. granted is told of each token.
func looping(t *testing.T, wg *sync.WaitGroup, stop <-chan struct{}, d time.Duration, take func() (*lock.Hold, error), granted func(asked time.Time, h *lock.Hold)) {
	wg.Go(func() {
		for {
			asked := time.Now()
			h, err := take()
			if err != nil {
				t.Error(err)
				return
			}
			granted(asked, h)
			time.Sleep(d)
			if err := h.Unlock(t.Context()); err != nil {
				t.Error(err)
			}
			select {
			case <-stop:
				return
			default:
			}
		}
	})
}

func TestLK16_NeitherReadersNorWritersStarve(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	const hold = 50 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		rw := func(i int) *lock.RWMutex { return c.Node(i % 3).RWMutex("k") }
		for range repeats(10, 200) {
			var wg sync.WaitGroup
			var writer atomic.Uint64 // its token
			var came atomic.Int64    // when it stood in line for certain
			stop := make(chan struct{})
			for i := range 8 {
				read := func() (*lock.Hold, error) { return rw(i).RLock(t.Context()) }
				looping(t, &wg, stop, hold, read, func(asked time.Time, h *lock.Hold) {
					if at := came.Load(); at != 0 && asked.UnixNano() > at && (writer.Load() == 0 || uint64(h.Token()) < writer.Load()) {
						t.Error("a reader who came after the writer did not wait")
					}
				})
				time.Sleep(7 * time.Millisecond) // so that there is always one
			}
			time.Sleep(time.Second - 56*time.Millisecond)
			began := time.Now()
			time.AfterFunc(5*time.Millisecond, func() { came.Store(time.Now().UnixNano()) })
			h, err := rw(0).Lock(t.Context())
			require.NoError(t, err)
			require.Less(t, time.Since(began), hold+500*time.Millisecond)
			writer.Store(uint64(h.Token()))
			require.NoError(t, h.Unlock(t.Context()))
			close(stop)
			wg.Wait()
		}
		var wg sync.WaitGroup
		stop := make(chan struct{})
		for i := range 8 {
			looping(t, &wg, stop, hold, func() (*lock.Hold, error) { return rw(i).Lock(t.Context()) }, func(time.Time, *lock.Hold) {})
		}
		for range repeats(10, 200) {
			began := time.Now()
			h, err := rw(1).RLock(t.Context())
			require.NoError(t, err)
			require.Less(t, time.Since(began), 8*(hold+10*time.Millisecond), "every writer goes first once at most")
			require.NoError(t, h.Unlock(t.Context()))
		}
		close(stop)
		wg.Wait()
	})
}

func TestLK17_AMissedWakeUpIsMadeUpFor(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 8, nodetest.Configure(clients), nodetest.Configure(func(_ int, c *node.Config) { c.Join = c.Join[:3] }))
		told := func(r memnet.Rule) {
			for voter := range 3 {
				for client := 3; client < 8; client++ {
					c.SetLink(voter, client, r)
				}
			}
		}
		var calm, shaken []time.Duration
		told(memnet.Rule{Drop: 0.3})
		for round := range repeats(40, 500) {
			changes := round >= repeats(30, 375) // of the leader
			if changes {
				told(memnet.Rule{Delay: time.Millisecond, Jitter: 50 * time.Millisecond})
			}
			lead := c.Index(c.WaitLeader(t.Context()))
			h, err := c.Node((lead + 1) % 3).Mutex("k").Lock(t.Context())
			require.NoError(t, err)
			var granted, released [6]time.Time // by the order of the tokens
			var wg sync.WaitGroup
			for client := 3; client < 8; client++ {
				wg.Go(func() {
					next, err := c.Node(client).Mutex("k").Lock(t.Context())
					if err != nil {
						t.Error(err)
						return
					}
					place := next.Token() - h.Token()
					granted[place] = time.Now()
					time.Sleep(3 * time.Millisecond)
					if err := next.Unlock(t.Context()); err != nil {
						t.Error(err)
					}
					released[place] = time.Now()
				})
			}
			until(t, time.Minute, "five wait", func() bool {
				info, err := c.Node((lead + 1) % 3).Mutex("k").Info(t.Context())
				return err == nil && len(info.Waiters) == 5
			})
			require.NoError(t, h.Unlock(t.Context()))
			released[0] = time.Now()
			of := &calm
			if changes {
				of = &shaken
				time.Sleep(time.Duration(round%10) * time.Millisecond)
				require.NoError(t, c.Node(lead).Leave(t.Context()))
			}
			wg.Wait()
			for i := range 5 {
				*of = append(*of, granted[i+1].Sub(released[i]))
			}
			if changes {
				c.Restart(lead)
			}
		}
		slices.Sort(calm)
		require.Less(t, calm[len(calm)*99/100], 500*time.Millisecond, "p99 of the next grant")
		require.Less(t, slices.Max(shaken), 640*time.Millisecond+time.Second, "an election timeout and a second")
	})
}

func TestLK20_OneNameForManyKindsOfThings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.New(t, 3).Node(0)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		m, err := n.Mutex("x").Lock(ctx)
		require.NoError(t, err)
		s, err := n.Semaphore("x", 1).Acquire(ctx, 1)
		require.NoError(t, err)
		l, err := n.Election("x").Campaign(ctx, nil)
		require.NoError(t, err)
		_, err = n.KV("").Put(ctx, "x", nil)
		require.NoError(t, err)
		_, err = n.Counter("x").Add(ctx, 1)
		require.NoError(t, err)
		// An RWMutex is the lock of that name: it says who has it.
		_, err = n.RWMutex("x").TryRLock(ctx)
		require.ErrorIs(t, err, lock.ErrLocked)
		_, err = n.Semaphore("x", 2).Acquire(ctx, 1)
		e, ok := errors.AsType[*lock.MismatchError](err)
		require.True(t, ok, "%v", err)
		require.Equal(t, 1, e.Have)
		for _, h := range []interface{ Unlock(context.Context) error }{m, s} {
			require.NoError(t, h.Unlock(ctx))
		}
		require.NoError(t, l.Resign(ctx))
	})
}

func TestSB01_ACancelledAcquireLosesNoPermit(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3, nodetest.Links(memnet.Rule{Delay: time.Millisecond, Jitter: 3 * time.Millisecond}))
		sem := func(i int) *lock.Semaphore { return c.Node(i%3).Semaphore("s", 3) }
		var held, got, gone atomic.Int32
		var wg sync.WaitGroup
		for w := range 10 {
			wg.Go(func() {
				rng := rand.New(rand.NewPCG(1, uint64(w)))
				for range repeats(100, 500) {
					ctx, cancel := context.WithTimeout(t.Context(), time.Duration(rng.IntN(20_000))*time.Microsecond)
					h, err := sem(w).Acquire(ctx, 1)
					cancel()
					if err != nil {
						gone.Add(1)
						continue
					}
					got.Add(1)
					if n := held.Add(1); n > 3 {
						t.Errorf("%d hold 3 permits", n)
					}
					time.Sleep(time.Duration(rng.IntN(5000)) * time.Microsecond)
					held.Add(-1)
					if err := h.Unlock(t.Context()); err != nil {
						t.Error(err)
					}
				}
			})
		}
		wg.Wait()
		require.Greater(t, min(got.Load(), gone.Load()), int32(100), "both happen")
		time.Sleep(time.Second)
		info, err := sem(0).Info(t.Context())
		require.NoError(t, err)
		require.Empty(t, info.Holders, "used == 0")
		require.Empty(t, info.Waiters)
		for i := range 3 {
			_, err := sem(i).TryAcquire(t.Context(), 1)
			require.NoError(t, err)
		}
	})
}

// The bound is that of a session whose owner dies when the leader changes (package session):
// 1.1 TTL, a second, and the time without a leader.
func TestSB03_ADeadHoldersPermitsComeBack(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 4, nodetest.Configure(clients), nodetest.Configure(short))
		for range 5 {
			for range 2 {
				_, err := c.Node(3).Semaphore("s", 2).Acquire(t.Context(), 1)
				require.NoError(t, err)
			}
			lead := c.Index(c.WaitLeader(t.Context()))
			other := c.Node((lead+1)%3).Semaphore("s", 2)
			c.Crash(3, lead)
			died := time.Now()
			done := make(chan struct{})
			go func() { defer close(done); c.Restart(lead) }()
			var holds []*lock.Hold
			for range 2 {
				h, err := other.Acquire(t.Context(), 1)
				require.NoError(t, err)
				holds = append(holds, h)
			}
			require.Greater(t, time.Since(died), 2*time.Second, "its owner could still believe")
			require.Less(t, time.Since(died), 3300*time.Millisecond+2*time.Second+time.Second+640*time.Millisecond)
			_, err := other.TryAcquire(t.Context(), 1)
			require.ErrorIs(t, err, lock.ErrLocked, "never above 2")
			for _, h := range holds {
				require.NoError(t, h.Unlock(t.Context()))
			}
			<-done
			c.Restart(3)
		}
	})
}
