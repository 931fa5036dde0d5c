package nodetest_test

// This file is an example to copy: a service that uses clatter, and its own test under
// a partition.

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// biller is the service: one instance at a time writes invoices.
type biller struct {
	node  *node.Node
	store *store
}

// run writes an invoice a second while it has the lock, until ctx ends.
func (b *biller) run(ctx context.Context) {
	for ctx.Err() == nil {
		// An error is the loss of the lock or of the place in line: get in line again.
		_ = b.node.Mutex("billing").Do(ctx, func(ctx context.Context, h *lock.Hold) error {
			for every := time.Tick(time.Second); ; {
				if err := b.store.write(b.node.Name(), h.Token()); err != nil {
					return err
				}
				select {
				case <-every:
				case <-ctx.Done():
					return context.Cause(ctx)
				}
			}
		})
	}
}

// store is the world outside: it refuses a token that is older than one it has seen.
type store struct {
	mu      sync.Mutex // guards what follows
	highest lock.Token
	writers []string // one for each token
}

var errOld = errors.New("the token is old")

func (s *store) write(who string, token lock.Token) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if token < s.highest {
		return errOld
	}
	if token > s.highest {
		s.highest, s.writers = token, append(s.writers, who)
	}
	return nil
}

func (s *store) token() lock.Token {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.highest
}

func (s *store) seen() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]string(nil), s.writers...)
}

func TestBillingMovesWhenItsNodeIsCutOff(t *testing.T) {
	testsize.LargeRaced(t)
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		c := nodetest.New(t, 3)
		s := &store{}
		var services sync.WaitGroup
		for i := range 3 {
			services.Go(func() { (&biller{c.Node(i), s}).run(ctx) })
			time.Sleep(time.Second) // in line by number, so that the test knows who has the lock
		}
		require.Equal(t, []string{"n0"}, s.seen())
		first := s.token()

		c.Isolate(0)
		time.Sleep(30 * time.Second)
		require.Equal(t, []string{"n0", "n1"}, s.seen())
		require.ErrorIs(t, s.write("n0", first), errOld, "a late write of the old holder")

		c.Heal()
		time.Sleep(30 * time.Second)
		require.Equal(t, []string{"n0", "n1"}, s.seen(), "its return takes the lock from nobody")

		stop()
		services.Wait() // a bubble waits for all goroutines of the test
	})
}
