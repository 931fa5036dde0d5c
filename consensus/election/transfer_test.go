package election_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
)

// The one who leads stops before the other begins, and stands in line again.
func TestATransferIsInOrder(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		ctx, stop := context.WithCancel(t.Context())
		var mu sync.Mutex
		leading := ""
		var wg sync.WaitGroup
		for i := range 3 {
			n := c.Node(i)
			wg.Go(func() {
				_ = n.Election("boss").Run(ctx, func(ctx context.Context, l *election.Leadership) error {
					mu.Lock()
					if leading != "" {
						t.Errorf("%s leads beside %s", n.Name(), leading)
					}
					leading = n.Name()
					mu.Unlock()
					<-ctx.Done()
					time.Sleep(300 * time.Millisecond) // slow to stop
					mu.Lock()
					leading = ""
					mu.Unlock()
					return nil
				})
			})
		}
		e := c.Node(0).Election("boss")
		for {
			if all, err := e.Candidates(ctx); err == nil && len(all) == 3 {
				break
			}
			time.Sleep(10 * time.Millisecond)
		}
		epoch := lock.Token(0)
		for round := range 6 {
			to := c.Node(round % 3).Name()
			require.NoError(t, e.Transfer(ctx, to))
			l, err := e.Leader(ctx)
			require.NoError(t, err)
			require.Equal(t, to, l.Node)
			require.GreaterOrEqual(t, l.Epoch, epoch)
			epoch = l.Epoch
			for { // whoever led stands in line again
				if all, err := e.Candidates(ctx); err == nil && len(all) == 3 {
					break
				}
				time.Sleep(10 * time.Millisecond)
			}
		}
		require.ErrorIs(t, e.Transfer(ctx, "nobody"), election.ErrNoCandidate)
		require.ErrorIs(t, c.Node(1).Election("never").Transfer(ctx, "nobody"), election.ErrNoCandidate)
		require.ErrorIs(t, e.Transfer(ctx, ""), consensus.ErrInvalid)
		stop()
		wg.Wait()
	})
}

func TestATransferToWhoHasGoneMeanwhileEnds(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		for _, others := range []int{0, 1} { // nobody leads in the end, or somebody else
			e := c.Node(0).Election(fmt.Sprint("boss", others))
			l, err := e.Campaign(t.Context(), nil)
			require.NoError(t, err)
			ctx, cancel := context.WithCancel(t.Context())
			var wg sync.WaitGroup
			wg.Go(func() {
				_, err := c.Node(1).Election(fmt.Sprint("boss", others)).Campaign(ctx, nil)
				if !errors.Is(err, context.Canceled) {
					t.Error(err)
				}
			})
			for range others {
				wg.Go(func() {
					l, err := c.Node(2).Election(fmt.Sprint("boss", others)).Campaign(t.Context(), nil)
					if err == nil {
						err = l.Resign(t.Context())
					}
					if err != nil {
						t.Error(err)
					}
				})
			}
			time.Sleep(time.Second)
			ended := make(chan error, 1)
			go func() { ended <- e.Transfer(t.Context(), "n1") }()
			<-l.Context().Done()
			require.ErrorIs(t, context.Cause(l.Context()), lock.ErrRevoked)
			cancel()
			time.Sleep(time.Second) // slow to stop
			require.NoError(t, l.Resign(t.Context()))
			require.ErrorIs(t, <-ended, election.ErrNoCandidate)
			wg.Wait()
		}
	})
}

// To ask again is to wait until it leads, as the call itself would have done.
func TestWhoAsksForTheOutcomeOfATransferHearsItWhenTheNextOneLeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		lead := c.Index(c.WaitLeader(t.Context()))
		next := (lead + 1) % 3
		e := c.Node(lead).Election("boss")
		l, err := e.Campaign(t.Context(), nil)
		require.NoError(t, err)
		go func() { _, _ = c.Node(next).Election("boss").Campaign(t.Context(), nil) }()
		time.Sleep(time.Second)
		c.Isolate(lead)
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		unknown, ok := errors.AsType[*consensus.UnknownError](e.Transfer(ctx, c.Node(next).Name()))
		require.True(t, ok)
		c.Heal()
		go func() {
			<-l.Context().Done()
			time.Sleep(time.Second) // slow to stop
			_ = l.Resign(t.Context())
		}()
		require.NoError(t, unknown.Retry(t.Context()))
		now, err := e.Leader(t.Context())
		require.NoError(t, err)
		require.Equal(t, c.Node(next).Name(), now.Node)
	})
}
