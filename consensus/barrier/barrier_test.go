package barrier_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/barrier"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/leaktest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

func within(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

func TestALatchOpensAfterItsCountOverADeadLeader(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		c.Network().SetAll(memnet.Rule{Drop: 0.02, Dup: 0.02, Delay: time.Millisecond, Jitter: 3 * time.Millisecond})
		lead := c.Index(c.WaitLeader(t.Context()))
		alive := []int{(lead + 1) % 3, (lead + 2) % 3}
		const count = 20
		var counted, open atomic.Int64
		var wg sync.WaitGroup
		for i := range 10 {
			wg.Go(func() {
				if err := c.Node(alive[i%2]).Latch("l", count).Wait(t.Context()); err != nil || counted.Load() < count-1 {
					t.Errorf("open after %d: %v", counted.Load(), err)
				}
				open.Add(1)
			})
		}
		for i := range count {
			if i == count/2 {
				c.Crash(lead)
			}
			name := kv.OnceKey(fmt.Sprint("part ", i))
			for range 2 { // the second changes nothing
				for c.Node(alive[i%2]).Latch("l", count).CountDown(within(t, 100*time.Millisecond), name) != nil {
				}
			}
			if counted.Add(1) < count {
				require.Zero(t, open.Load())
			}
		}
		wg.Wait()
		require.NoError(t, c.Node(alive[0]).Latch("l", count).CountDown(t.Context()), "it stays open")
		require.NoError(t, c.Node(alive[0]).Latch("l", count).Wait(t.Context()))
	})
}

func TestAnotherNumberIsAMismatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.New(t, 1).Node(0)
		require.NoError(t, n.Latch("x", 3).CountDown(t.Context()))
		_, early := n.Barrier("x", 2).Enter(within(t, time.Second))
		require.ErrorIs(t, early, context.DeadlineExceeded)
		_, other := n.Barrier("x", 3).Enter(t.Context())
		for _, err := range []error{n.Latch("x", 2).CountDown(t.Context()), n.Latch("x", 4).Wait(t.Context()), other} {
			m, ok := errors.AsType[*barrier.MismatchError](err)
			require.True(t, ok, "%v", err)
			require.NotEqual(t, m.Want, m.Have)
			require.ErrorContains(t, err, fmt.Sprintf("it is for %d, not %d", m.Have, m.Want))
		}
		_, none := n.Barrier("x", 0).Enter(t.Context())
		_, many := n.Barrier("x", 1001).Enter(t.Context())
		_, bad := n.Barrier("a\nb", 1).Enter(t.Context())
		for i, err := range []error{
			n.Latch("y", 0).Wait(t.Context()), n.Latch("", 1).Wait(t.Context()), n.Latch(strings.Repeat("x", 257), 1).CountDown(t.Context()),
			none, many, bad, n.Barrier("x", 2).Leave(t.Context()),
		} {
			require.ErrorIs(t, err, consensus.ErrInvalid, "%d", i)
		}
	})
}

// Whoever is in has been waited for by all, and whoever is out has waited for all, whatever
// becomes of the leader.
//
// Seen to fail: with a Leave that does not wait, and with places that count for two
// generations.
func TestGenerationsBeginAndEndTogether(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 5)
		lead := c.Index(c.WaitLeader(t.Context()))
		const parties, rounds = 8, 6
		var called, left [rounds + 2]atomic.Int64
		var wg sync.WaitGroup
		for i := range parties {
			n := c.Node((lead + 1 + i%4) % 5)
			wg.Go(func() {
				for round := 1; round <= rounds; round++ {
					called[round].Add(1)
					gen, err := n.Barrier("a/b", parties).Enter(t.Context())
					if err != nil || gen != uint64(round) || called[round].Load() != parties {
						t.Errorf("round %d: generation %d with %d: %v", round, gen, called[round].Load(), err)
					}
					time.Sleep(time.Duration(i) * 100 * time.Millisecond)
					left[round].Add(1)
					if err := n.Barrier("a/b", parties).Leave(t.Context()); err != nil || left[round].Load() != parties {
						t.Errorf("round %d: left by %d: %v", round, left[round].Load(), err)
					}
				}
			})
		}
		time.Sleep(time.Second)
		c.Crash(lead)
		wg.Wait()
	})
}

func TestOneMoreThanFitsWaitsForTheNextGeneration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		gens := make(chan uint64, 10)
		enter := func(i int) {
			gen, err := c.Node(i%3).Barrier("b", 3).Enter(t.Context())
			if err != nil {
				t.Error(err)
			}
			gens <- gen
		}
		for i := range 5 {
			go enter(i)
		}
		time.Sleep(time.Second)
		require.Len(t, gens, 3)
		go enter(5)
		time.Sleep(time.Second)
		require.Len(t, gens, 6)
		sum := uint64(0)
		for range 6 {
			sum += <-gens
		}
		require.EqualValues(t, 3*1+3*2, sum)
	})
}

// A place goes with the call that took it, and with the session of its node.
func TestPlacesOfTheGoneAreFree(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 4, nodetest.Configure(func(i int, cfg *node.Config) {
			cfg.Expect, cfg.NonVoter = 3, i == 3
		}))
		lead := c.Index(c.WaitLeader(t.Context()))
		enter := func(i int, ctx context.Context) <-chan error {
			done, b := make(chan error, 1), c.Node(i).Barrier("b", 2)
			go func() { _, err := b.Enter(ctx); done <- err }()
			return done
		}
		ctx, cancel := context.WithCancel(t.Context())
		first := enter(lead, ctx)
		time.Sleep(100 * time.Millisecond)
		cancel()
		require.ErrorIs(t, <-first, context.Canceled)
		time.Sleep(100 * time.Millisecond)
		dead := enter(3, t.Context())
		time.Sleep(100 * time.Millisecond)
		c.Crash(3)
		require.ErrorIs(t, <-dead, consensus.ErrClosed)
		time.Sleep(15 * time.Second)
		second := enter(lead, t.Context())
		time.Sleep(time.Second)
		require.Empty(t, second, "it is alone")
		c.Restart(3)
		require.NoError(t, <-enter(3, t.Context()))
		require.NoError(t, <-second)

		out := make(chan error, 1)
		go func() { out <- c.Node(lead).Barrier("b", 2).Leave(t.Context()) }()
		time.Sleep(time.Second)
		require.Empty(t, out, "the other is inside")
		c.Crash(3)
		begin := time.Now()
		require.NoError(t, <-out)
		require.InDelta(t, 11, time.Since(begin).Seconds(), 3, "when its session has ended")
	})
}

// The cluster has the place and its caller does not know, and has given up.
func TestAPlaceWhoseAnswerWasLostIsFreed(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		lead := c.Index(c.WaitLeader(t.Context()))
		at := (lead + 1) % 3
		b := c.Node(at).Barrier("b", 2)
		_, err := b.Enter(within(t, time.Second)) // it has a session and a state from now on
		require.ErrorIs(t, err, context.DeadlineExceeded)
		time.Sleep(time.Second)
		places := func() (n int) {
			for _, err := range c.Node(lead).KV(barrier.Prefix+"barrier/b/in/").Scan(t.Context(), "") {
				require.NoError(t, err)
				n++
			}
			return n
		}
		require.Zero(t, places())
		c.SetLink(lead, at, memnet.Rule{Delay: 100 * time.Millisecond})
		unheard := 0
		for d := 50 * time.Millisecond; d < 600*time.Millisecond; d += 50 * time.Millisecond {
			_, err = b.Enter(within(t, d))
			require.ErrorIs(t, err, context.DeadlineExceeded)
			if errors.Is(err, consensus.ErrUnknown) {
				unheard += places()
			}
			time.Sleep(3 * time.Second)
			require.Zero(t, places(), "given up after %v", d)
		}
		require.NotZero(t, unheard, "the case does not happen")
	})
}

// The cluster keeps 256 answers that a node may ask for again. That of a place can be gone before its turn
// to be given back has come, behind 600 others.
func TestAPlaceOfWhichNobodyCanLearnAnyMoreIsFreed(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		lead := c.Index(c.WaitLeader(t.Context()))
		at := (lead + 1) % 3
		b := c.Node(at).Barrier("b", 2)
		_, err := b.Enter(within(t, time.Second)) // it has a session and a state from now on
		require.ErrorIs(t, err, context.DeadlineExceeded)
		_, err = c.Node(lead).Mutex("m").Lock(t.Context())
		require.NoError(t, err)
		var wg sync.WaitGroup
		crowd := func(n int, d time.Duration, call func(context.Context) error) {
			ctx := within(t, d)
			for range n {
				wg.Go(func() {
					if err := call(ctx); !errors.Is(err, consensus.ErrUnknown) {
						t.Error(err)
					}
				})
			}
			wg.Wait()
		}
		crowd(600, time.Second, func(ctx context.Context) error { _, err := c.Node(at).Mutex("m").Lock(ctx); return err })
		c.SetLink(lead, at, memnet.Rule{Delay: 100 * time.Millisecond})
		crowd(1, 190*time.Millisecond, func(ctx context.Context) error { _, err := b.Enter(ctx); return err })
		put := func(ctx context.Context) error { _, err := c.Node(at).KV("").Put(ctx, "x", nil); return err }
		crowd(257, 50*time.Millisecond, put)
		require.NoError(t, put(t.Context()))
		time.Sleep(5 * time.Second)
		for e, err := range c.Node(lead).KV(barrier.Prefix+"barrier/b/in/").Scan(t.Context(), "") {
			t.Errorf("%s is still there: %v", e.Key, err)
		}
	})
}

// Nobody leaves in the place of another: the others of that generation would think that he is out.
func TestWhoLeavesSaysWhichGenerationIfThereAreSeveral(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		for range 2 { // two participants of each node, of generations 1 and 2
			var wg sync.WaitGroup
			for i := range 2 {
				wg.Go(func() {
					if _, err := c.Node(i).Barrier("b", 2).Enter(t.Context()); err != nil {
						t.Error(err)
					}
				})
			}
			wg.Wait()
		}
		b := c.Node(0).Barrier("b", 2)
		require.ErrorIs(t, b.Leave(t.Context()), consensus.ErrInvalid)
		require.ErrorIs(t, b.Leave(t.Context(), 3), consensus.ErrInvalid)
		second := make(chan error, 1)
		go func() { second <- b.Leave(t.Context(), 2) }()
		time.Sleep(time.Second)
		require.ErrorIs(t, c.Node(1).Barrier("b", 2).Leave(within(t, time.Second), 1), context.DeadlineExceeded, "the other one of generation 1 is inside")
		require.NoError(t, b.Leave(t.Context()), "there is one left")
		require.NoError(t, c.Node(1).Barrier("b", 2).Leave(t.Context(), 2))
		require.NoError(t, <-second)
		require.NoError(t, c.Node(1).Barrier("b", 2).Leave(t.Context()))
	})
}

// Whoever gives up, and does not come back, has left all the same: as with an Unlock.
func TestWhoLeavesOutOfTimeKeepsNobodyInside(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		var wg sync.WaitGroup
		for i := range 2 {
			wg.Go(func() {
				if _, err := c.Node(i).Barrier("b", 2).Enter(t.Context()); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		require.ErrorIs(t, c.Node(0).Barrier("b", 2).Leave(gone), consensus.ErrUnknown)
		require.NoError(t, c.Node(1).Barrier("b", 2).Leave(within(t, time.Second)))
		require.NoError(t, c.Node(0).Barrier("b", 2).Leave(within(t, time.Second)))
	})
}

func TestWhoDidNotWaitForTheOthersLeavesTheNextGenerationAsEver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		for range 3 {
			var wg sync.WaitGroup
			for i := range 2 {
				wg.Go(func() {
					if _, err := c.Node(i).Barrier("b", 2).Enter(t.Context()); err != nil {
						t.Error(err)
					}
				})
			}
			wg.Wait()
			require.ErrorIs(t, c.Node(0).Barrier("b", 2).Leave(within(t, time.Second)), context.DeadlineExceeded, "the other is inside")
			require.NoError(t, c.Node(1).Barrier("b", 2).Leave(t.Context()))
		}
	})
}

// To ask again is no Leave of the next one.
func TestWhoAsksAgainWhetherAllHaveLeftTakesNobodyElseOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		lead := c.Index(c.WaitLeader(t.Context()))
		b := c.Node(lead).Barrier("b", 2)
		var wg sync.WaitGroup
		for range 2 {
			wg.Go(func() {
				if _, err := b.Enter(t.Context()); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		leave := func(d time.Duration) *consensus.UnknownError {
			unknown, ok := errors.AsType[*consensus.UnknownError](b.Leave(within(t, d)))
			require.True(t, ok)
			return unknown
		}
		c.Isolate(lead)
		first := leave(100 * time.Millisecond) // it is not known whether its place is free
		c.Heal()
		for range 2 {
			require.ErrorIs(t, first.Retry(within(t, 3*time.Second)), context.DeadlineExceeded, "the other is inside")
		}
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		require.ErrorIs(t, first.Retry(gone), consensus.ErrUnknown, "its place is free all the same")
		require.NoError(t, b.Leave(t.Context()))
		require.NoError(t, first.Retry(t.Context()))
		require.ErrorIs(t, b.Leave(t.Context()), consensus.ErrInvalid, "nobody is left")
	})
}

// The first Enter of a name writes the number of parties down. That this was done lets nobody in.
func TestNobodyEntersAloneByARetry(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		lead := c.Index(c.WaitLeader(t.Context()))
		at := (lead + 1) % 3
		c.SetLink(lead, at, memnet.Rule{Delay: 100 * time.Millisecond})
		for d := 50 * time.Millisecond; d < time.Second; d += 50 * time.Millisecond {
			_, err := c.Node(at).Barrier(d.String(), 2).Enter(within(t, d))
			require.ErrorIs(t, err, context.DeadlineExceeded)
			if u, ok := errors.AsType[*consensus.UnknownError](err); ok {
				require.Error(t, u.Retry(t.Context()), "given up after %v", d)
			} else {
				require.ErrorIs(t, err, consensus.ErrNoQuorum)
			}
			time.Sleep(time.Second)
		}
	})
}
