package nodetest_test

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// Joiners that advertise what leads nowhere are heard, since they dial the others; but two
// of them would not hear one another, and as voters could not go on without the third.
func TestRF12_WhoNobodyCanDialGetsNoSeatAndStopsNoWrite(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for _, founders := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			c := nodetest.Empty(t, founders+2, nodetest.Configure(func(i int, cfg *node.Config) {
				cfg.Join, cfg.Expect = cfg.Join[:founders], founders
				if i >= founders {
					cfg.Expect, cfg.Advertise = 0, fmt.Sprintf("127.0.9.%d:7000", i)
				}
			}))
			for i := range founders {
				require.NoError(t, c.Begin(t.Context(), i))
			}
			put(t, c.Node(0), "k", "v")
			before := status(t, c.Node(0))
			for range 3 {
				require.NoError(t, c.Begin(t.Context(), founders))
				require.NoError(t, c.Begin(t.Context(), founders+1))
				put(t, c.Node(founders), "k", "it is a client like any other")
				for range 200 {
					at := time.Now()
					put(t, c.Node(0), "k", "v")
					require.Less(t, time.Since(at), time.Second)
					time.Sleep(150 * time.Millisecond)
				}
				after := status(t, c.Node(0))
				require.Equal(t, before.Voters, after.Voters)
				require.Empty(t, after.Standbys)
				c.Kill(founders)
				c.Kill(founders + 1)
			}
		})
	}
}

func TestRF31_AnAddressThatANodeHasLeftIsDialedNoMoreAndGoodForAnother(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.Empty(t, 5, nodetest.Configure(expect3))
		for i := range 4 {
			require.NoError(t, c.Begin(t.Context(), i))
		}
		warm(t, c, 1, 0, 1, 2)
		left := c.At(3) // no seed: those are dialed for ever
		c.Crash(3)
		c.Reconfigure(3, func(cfg *node.Config) { cfg.Listen = "127.0.9.3:7946" })
		require.NoError(t, c.Begin(t.Context(), 3))
		require.NoError(t, c.Node(3).Ready(t.Context()))

		c.Network().Rejoin(left)
		there, err := c.Network().Listen(left)
		require.NoError(t, err)
		defer there.Close()
		for end := time.Now().Add(3 * time.Minute); err == nil; {
			require.True(t, time.Now().Before(end), "somebody still speaks to who was there")
			require.NoError(t, there.SetReadDeadline(time.Now().Add(time.Minute)))
			_, _, err = there.ReadFrom(make([]byte, 2000))
		}
		require.ErrorIs(t, err, os.ErrDeadlineExceeded, "a minute of silence")
		require.NoError(t, there.Close())

		c.Reconfigure(4, func(cfg *node.Config) { cfg.Listen = left })
		require.NoError(t, c.Begin(t.Context(), 4))
		put(t, c.Node(4), "k", "v")
		warm(t, c, 2, 0, 1, 2)
		s := status(t, c.Node(0))
		require.Equal(t, []string{"n0", "n1", "n2"}, slices.Sorted(slices.Values(s.Voters)))
		require.Equal(t, []string{"n3", "n4"}, slices.Sorted(slices.Values(s.Standbys)))
		sameState(t, c, 0, 1, 2, 3, 4)
	})
}
