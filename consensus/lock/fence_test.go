package lock_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/fencetest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/transport/memnet"
)

func TestEveryFenceRefusesWhoWasOvertaken(t *testing.T) {
	t.Run("memory", func(t *testing.T) { fencetest.RefusesStale(t, lock.NewMemoryFence()) })
	t.Run("cluster", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { fencetest.RefusesStale(t, cluster(t, 3).Node(0).Fence()) })
	})
}

// Check and act are two steps for those who only Admit; Run makes them one (protocol 13).
func TestALargerTokenWaitsForWhoeverRunsUnderASmallerOne(t *testing.T) {
	t.Run("memory", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			f := lock.NewMemoryFence()
			waitsForSmaller(t, f, f)
		})
	})
	t.Run("cluster", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			c := cluster(t, 3)
			waitsForSmaller(t, c.Node(0).Fence(), c.Node(1).Fence())
		})
	})
}

// waitsForSmaller uses one fence from two sides.
func waitsForSmaller(t *testing.T, here, there lock.Fence) {
	var log story
	var wg sync.WaitGroup
	run := func(f lock.Fence, token lock.Token, name string, d time.Duration) {
		wg.Go(func() {
			err := f.Run(t.Context(), "door", token, func(context.Context) error {
				log.add(name + " begins")
				time.Sleep(d)
				log.add(name + " ends")
				return nil
			})
			if err != nil {
				log.add(name + " is refused")
			}
		})
		time.Sleep(100 * time.Millisecond) // it has come before the next
	}
	run(here, 5, "5", 2*time.Second)
	run(there, 5, "5 again", 3*time.Second)
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	require.ErrorIs(t, there.Admit(ctx, "door", 6), context.DeadlineExceeded, "Admit waits, too")
	run(there, 7, "7", time.Second)
	run(here, 5, "late 5", 0)
	wg.Wait()
	require.Equal(t, []string{"5 begins", "5 again begins", "late 5 is refused", "5 ends", "5 again ends", "7 begins", "7 ends"}, log.all())
	began := time.Now()
	require.NoError(t, here.Admit(t.Context(), "door", 8))
	require.Less(t, time.Since(began), 500*time.Millisecond, "nobody is left in line")
}

// story is what happened, in order.
type story struct {
	mu    sync.Mutex // guards lines
	lines []string
}

func (s *story) add(line string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lines = append(s.lines, line)
}

func (s *story) all() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lines
}

func TestWhoRunsAtTheClustersFenceAndDiesIsWaitedForUntilItStoppedBelieving(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := cluster(t, 5)
		i := follower(t, c, 5)
		returned := make(chan time.Time, 1)
		var wg sync.WaitGroup
		wg.Go(func() {
			_ = c.Node(i).Fence().Run(t.Context(), "door", 1, func(ctx context.Context) error { // its end cannot be told any more
				<-ctx.Done()
				returned <- time.Now()
				return nil
			})
		})
		time.Sleep(100 * time.Millisecond)
		began := time.Now()
		c.Isolate(i)
		require.NoError(t, c.Node((i+1)%5).Fence().Admit(t.Context(), "door", 2))
		admitted := time.Now()
		stopped := <-returned
		c.Heal()
		wg.Wait()
		require.True(t, stopped.Before(admitted), "it stopped after %v, the next was admitted after %v", stopped.Sub(began), admitted.Sub(began))
		require.Less(t, admitted.Sub(began), 3*ttl)
	})
}

func TestRunAtTheClustersFenceSaysThatItsFunctionWasNotAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := cluster(t, 3)
		i := follower(t, c, 3)
		err := c.Node(i).Fence().Run(t.Context(), "door", 1, func(context.Context) error {
			c.Isolate(i)
			defer c.Heal()
			return c.Node((i+1)%3).Fence().Admit(t.Context(), "door", 2)
		})
		require.ErrorIs(t, err, lock.ErrLost)
	})
}

// Every copy of a command that the network makes or keeps back, and every change of leader,
// is a chance to let a late token in beside a larger one.
func TestTheClustersFenceKeepsItsOrderOverLossesAndADeadLeader(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := cluster(t, 5)
		c.Network().SetAll(memnet.Rule{Drop: 0.02, Dup: 0.05, Delay: time.Millisecond, Jitter: 5 * time.Millisecond})
		var mu sync.Mutex // guards what follows
		var running, served, last, next = 0, 0, lock.Token(0), lock.Token(1)
		enter := func(token lock.Token) {
			mu.Lock()
			defer mu.Unlock()
			if token < last || running > 0 && token != last {
				t.Errorf("token %d is let in after %d, beside %d others", token, last, running)
			}
			running, served, last = running+1, served+1, token
		}
		lead := c.Index(c.WaitLeader(t.Context()))
		var wg sync.WaitGroup
		for i := range 5 {
			f := c.Node(i).Fence()
			for w := range 3 {
				wg.Go(func() {
					for round := range 20 {
						mu.Lock()
						if round%3 == w { // a new holder; else one goes on, who may have been overtaken
							next++
						}
						token := next
						mu.Unlock()
						time.Sleep(time.Duration(w) * 3 * time.Millisecond)
						err := f.Run(t.Context(), "door", token, func(ctx context.Context) error {
							enter(token)
							defer func() { mu.Lock(); running--; mu.Unlock() }()
							time.Sleep(2 * time.Millisecond)
							return nil
						})
						if err != nil && !errors.Is(err, lock.ErrStaleToken) && i != lead {
							t.Error(err)
						}
					}
				})
			}
		}
		time.Sleep(200 * time.Millisecond)
		c.Crash(lead)
		wg.Wait()
		require.Greater(t, served, 30)
	})
}
