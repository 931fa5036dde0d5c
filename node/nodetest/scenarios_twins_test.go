package nodetest_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// P4, protocol 2: a process of a copied name on another machine proves nothing about
// the death of the first, which is cut off here and believes in its lock.
func TestATwinDoesNotFreeWhatALivingHolderBelievesIn(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 5, nodetest.Configure(func(i int, cfg *node.Config) {
			cfg.NonVoter, cfg.Expect = i > 2, 3
			if cfg.NonVoter {
				cfg.Dir = ""
			}
		}))
		c.Kill(4) // its address is the twin's
		h, err := c.Node(3).Mutex("m").Lock(t.Context())
		require.NoError(t, err)
		time.Sleep(3 * time.Second)
		c.Partition([]int{3}, []int{0, 1, 2, 4})
		c.Reconfigure(4, func(cfg *node.Config) { cfg.Name = "n3" })
		if err := c.Begin(t.Context(), 4); err == nil {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			_, _ = c.Node(4).KV("").Put(ctx, "k", nil) // opens its session
			cancel()
		}
		next, err := c.Node(0).Mutex("m").Lock(t.Context())
		require.NoError(t, err)
		require.Equal(t, h.Token()+1, next.Token())
		require.False(t, h.Valid(), "two holders believe")
	})
}

// Protocol 31: a second node under the name of a living one is refused, and is told
// where the first is. The first notices nothing, also after the other is gone.
func TestASecondNodeOfALivingNameIsRefusedAndTheFirstGoesOn(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 4, nodetest.Configure(func(i int, cfg *node.Config) {
			if cfg.Expect = 3; i == 3 {
				cfg.Expect = 0
			}
			cfg.Join = cfg.Join[:3]
		}))
		c.Kill(3)
		time.Sleep(10 * time.Second)
		first := c.Node(0)
		h, err := first.Mutex("m").Lock(t.Context())
		require.NoError(t, err)
		before := status(t, first)
		for range 3 {
			c.Wipe(3)
			c.Reconfigure(3, func(cfg *node.Config) { cfg.Name = "n0" })
			require.NoError(t, c.Begin(t.Context(), 3))
			ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
			err := c.Node(3).Ready(ctx)
			cancel()
			require.ErrorIs(t, err, node.ErrNameTaken)
			require.ErrorContains(t, err, first.Addr())
			put(t, first, "k", "during")
			require.NoError(t, c.Node(3).Close())
			put(t, first, "k", "after")
			time.Sleep(time.Minute)
		}
		require.NoError(t, h.Verify(t.Context()))
		after := status(t, first)
		require.Equal(t, before.Voters, after.Voters)
		require.Equal(t, before.Term, after.Term)
		sameState(t, c, 0, 1, 2)
	})
}

// A restart is not refused: at its old address at once, at another as soon as the peers
// find nobody at the old one.
func TestARestartElsewhereTakesTheNameOver(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		for i := range 3 {
			c.Crash(i)
			c.Reconfigure(i, func(cfg *node.Config) {
				cfg.Listen = fmt.Sprintf("127.0.7.%d:7000", i+1)
				cfg.Join = append(cfg.Join, "127.0.7.1:7000", "127.0.0.3:7946")
			})
			require.NoError(t, c.Begin(t.Context(), i))
			ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
			require.NoError(t, c.Node(i).Ready(ctx))
			cancel()
			put(t, c.Node(i), "k", fmt.Sprint(i))
		}
	})
}
