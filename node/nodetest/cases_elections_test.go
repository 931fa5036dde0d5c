package nodetest_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/numbertest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
)

// reigns sees to it that nobody believes to lead beside another, and that a fenced resource
// takes no write of a lower epoch after one of a higher.
type reigns struct {
	t     *testing.T
	store lock.Fence

	mu      sync.Mutex // guards what follows
	leading map[string]lock.Token
	epochs  []lock.Token
}

func watched(t *testing.T) *reigns {
	return &reigns{t: t, store: lock.NewMemoryFence(), leading: map[string]lock.Token{}}
}

// lead is a function for Run that writes every 20 ms for as long as it leads.
func (r *reigns) lead(node string) func(context.Context, *election.Leadership) error {
	return func(ctx context.Context, l *election.Leadership) error {
		r.mu.Lock()
		if len(r.leading) > 0 {
			r.t.Errorf("%s leads under %d beside %v", node, l.Epoch(), r.leading)
		}
		if n := len(r.epochs); n > 0 && l.Epoch() <= r.epochs[n-1] {
			r.t.Errorf("%s leads under %d after %v", node, l.Epoch(), r.epochs)
		}
		r.leading[node], r.epochs = l.Epoch(), append(r.epochs, l.Epoch())
		r.mu.Unlock()
		for ctx.Err() == nil && l.IsLeader() {
			if err := r.store.Admit(r.t.Context(), "R", l.Epoch()); err != nil {
				r.t.Errorf("a leader is refused: %v", err)
			}
			select {
			case <-ctx.Done():
			case <-time.After(20 * time.Millisecond):
			}
		}
		r.mu.Lock()
		delete(r.leading, node)
		r.mu.Unlock()
		return nil
	}
}

func (r *reigns) last() lock.Token {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.epochs) == 0 {
		return 0
	}
	return r.epochs[len(r.epochs)-1]
}

func TestEL01_AnOldEntryMakesNobodyLeaderAgain(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 5, nodetest.Configure(clients), nodetest.Configure(short))
		r := watched(t)
		ctx, stop := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		run := func(i int) {
			wg.Go(func() {
				if err := c.Node(i).Election("e").Run(ctx, r.lead(fmt.Sprint("n", i))); err != nil && ctx.Err() == nil {
					t.Error(err)
				}
			})
		}
		run(3)
		until(t, time.Second, "A leads", func() bool { return r.last() != 0 })
		run(4)
		time.Sleep(time.Second)
		for range 5 {
			before := r.last()
			c.Crash(0, 1, 2)
			down := time.Now()
			until(t, 3*time.Second, "the old reign ends at its deadline", func() bool { r.mu.Lock(); defer r.mu.Unlock(); return len(r.leading) == 0 })
			time.Sleep(5*time.Second - time.Since(down))
			c.Restart(0, 1, 2)
			until(t, 10*time.Second, "there is a new reign", func() bool { return r.last() > before })
			require.ErrorIs(t, r.store.Admit(t.Context(), "R", before), lock.ErrStaleToken, "a late write of the old one")
		}
		stop()
		wg.Wait()
	})
}

// A Campaign here follows no history that could be compacted: it fails by its context, before,
// while and after its entry is written, and by the loss of its answer.
func TestEL04_AFailedCampaignLeavesNoOrphan(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3, nodetest.Links(memnet.Rule{Delay: time.Millisecond}))
		rng := rand.New(rand.NewPCG(4, 4))
		for round := range repeats(100, 1000) {
			lead := c.Index(c.WaitLeader(t.Context()))
			failing, other := (lead+1)%3, (lead+2)%3
			l, err := c.Node(other).Election("e").Campaign(t.Context(), nil)
			require.NoError(t, err)
			if round%10 == 9 { // the entry is written, and its candidate does not hear of it
				c.OneWay(lead, failing)
				c.OneWay(other, failing)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Duration(rng.IntN(10_000))*time.Microsecond)
			_, err = c.Node(failing).Election("e").Campaign(ctx, []byte("orphan"))
			cancel()
			require.ErrorIs(t, err, context.DeadlineExceeded)
			time.Sleep(time.Duration(rng.IntN(3000)) * time.Microsecond)
			c.Heal()
			require.NoError(t, l.Resign(t.Context()))
			ctx, cancel = context.WithTimeout(t.Context(), time.Second)
			next, err := c.Node(other).Election("e").Campaign(ctx, nil)
			cancel()
			require.NoError(t, err, "round %d: another leads within 1 s", round)
			all, err := c.Node(other).Election("e").Candidates(t.Context())
			require.NoError(t, err)
			require.LessOrEqual(t, len(all), 1)
			require.NoError(t, next.Resign(t.Context()))
		}
	})
}

func TestEL05_TheLeasesOfOthersAreNotJudgedByOnesOwn(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 5, nodetest.Configure(clients))
		a, err := c.Node(3).Election("e").Campaign(t.Context(), nil, election.WithTTL(30*time.Second))
		require.NoError(t, err)
		won := make(chan *election.Leadership, 1)
		go func() {
			b, err := c.Node(4).Election("e").Campaign(t.Context(), nil, election.WithTTL(5*time.Second))
			if err != nil {
				t.Error(err)
			}
			won <- b
		}()
		time.Sleep(time.Second)
		c.Isolate(3)
		time.Sleep(10 * time.Second)
		c.Heal()
		time.Sleep(time.Minute)
		require.True(t, a.IsLeader())
		require.NoError(t, a.Confirm(t.Context()))
		require.Empty(t, won)
		cut := time.Now()
		c.Isolate(3)
		<-won
		require.Greater(t, time.Since(cut), 28*time.Second, "30 s from its last renewal")
		require.False(t, a.IsLeader())
	})
}

func TestEL06_AFailedRenewalStopsTheWork(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 4, nodetest.Configure(clients))
		r := watched(t)
		ctx, stop := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		wg.Go(func() { _ = c.Node(3).Election("e").Run(ctx, r.lead("A")) })
		base := numbertest.Base(t, c.Node(0))
		for round := range 10 {
			until(t, 5*time.Second, "A leads", func() bool { return r.last() == base+lock.Token(2*round+1) })
			next := make(chan *election.Leadership, 1)
			go func() {
				l, err := c.Node(0).Election("e").Campaign(t.Context(), nil)
				if err != nil {
					t.Error(err)
				}
				next <- l
			}()
			var all []lock.Owner // in line before A is: it campaigns again as soon as it knows
			until(t, 5*time.Second, "another one is in line", func() bool {
				var err error
				all, err = c.Node(0).Election("e").Candidates(t.Context())
				return err == nil && len(all) == 2
			})
			erase(t, c.Node(0), all[0].Session)
			// Whoever leads now writes at once: a write of A after that is an error in r.
			l := <-next
			time.Sleep(2 * time.Second) // one interval of the renewals
			require.NoError(t, r.store.Admit(t.Context(), "R", l.Epoch()))
			time.Sleep(time.Second)
			require.NoError(t, l.Resign(t.Context()))
		}
		stop()
		wg.Wait()
	})
}

func TestEL07_BeliefEndsBeforeTheResignationIsSent(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 5, nodetest.Configure(clients))
		for voter := range 3 {
			c.SetLink(voter, 3, memnet.Rule{Delay: 100 * time.Millisecond}) // the answer is late
		}
		for range repeats(50, 1000) {
			a, err := c.Node(3).Election("e").Campaign(t.Context(), nil)
			require.NoError(t, err)
			var rival atomic.Pointer[election.Leadership]
			var wg sync.WaitGroup
			wg.Go(func() {
				b, err := c.Node(4).Election("e").Campaign(t.Context(), nil)
				if err != nil {
					t.Error(err)
					return
				}
				rival.Store(b)
			})
			time.Sleep(10 * time.Millisecond)
			require.True(t, a.IsLeader())
			resigned := make(chan error, 1)
			go func() { resigned <- a.Resign(t.Context()) }()
			for range 150 {
				if b := rival.Load(); b != nil && b.IsLeader() {
					require.False(t, a.IsLeader(), "both believe")
				}
				time.Sleep(time.Millisecond)
			}
			require.NoError(t, <-resigned)
			wg.Wait()
			require.NoError(t, rival.Load().Resign(t.Context()))
		}
	})
}

// The function of each leader makes calls without a time-out, an observer does as well, and
// the leadership goes back and forth a hundred times in 20 s.
func TestEL11_QuickChangesBlockNobody(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		ctx, stop := context.WithCancel(t.Context())
		var mu sync.Mutex
		var log []string // "+n0" gained, "-n0" lost
		note := func(s string) { mu.Lock(); defer mu.Unlock(); log = append(log, s) }
		var wg sync.WaitGroup
		for i := range 3 {
			wg.Go(func() {
				n := c.Node(i)
				_ = n.Election("e").Run(ctx, func(ctx context.Context, l *election.Leadership) error {
					note("+" + n.Name())
					defer note("-" + n.Name())
					_, err := n.KV("").Put(context.Background(), "leader", []byte(n.Name()))
					<-ctx.Done()
					time.Sleep(5 * time.Millisecond) // slow to stop
					return err
				})
			})
		}
		var seen atomic.Pointer[election.Leader]
		wg.Go(func() {
			last := lock.Token(0)
			for l, err := range c.Node(1).Election("e").Observe(ctx) {
				if err != nil {
					if !errors.Is(err, context.Canceled) {
						t.Error(err)
					}
					return
				}
				if l.Epoch < last {
					t.Errorf("epoch %d after %d", l.Epoch, last)
				}
				last = l.Epoch
				_, _ = c.Node(1).KV("").Put(context.Background(), "seen", []byte(l.Node))
				seen.Store(&l)
			}
		})
		e := c.Node(2).Election("e")
		until(t, time.Minute, "all stand in line", func() bool { all, err := e.Candidates(ctx); return err == nil && len(all) == 3 })
		began := time.Now()
		for i := range 100 {
			until(t, time.Second, "it stands in line", func() bool { return !errors.Is(e.Transfer(ctx, fmt.Sprint("n", i%3)), election.ErrNoCandidate) })
		}
		require.Less(t, time.Since(began), 20*time.Second)
		final, err := e.Leader(ctx)
		require.NoError(t, err)
		until(t, time.Second, "the final state is told", func() bool { l := seen.Load(); return l.Epoch == final.Epoch && l.Node == final.Node })
		stop()
		wg.Wait()
		require.GreaterOrEqual(t, len(log), 200)
		for i, s := range log { // gained and lost in turn, and never two at the same time
			require.Equal(t, "+-"[i%2], s[0], "%v", log)
			require.True(t, i%2 == 0 || log[i-1][1:] == s[1:], "%v", log)
		}
	})
}
