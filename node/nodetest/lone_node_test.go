package nodetest_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// loneWithCallers starts n0 as a cluster of one in dir, and two callers in other processes.
func loneWithCallers(t *testing.T, dir string, caller func(*node.Config)) *nodetest.Cluster {
	t.Helper()
	return nodetest.New(t, 3, nodetest.Configure(func(i int, c *node.Config) {
		c.Dir, c.Join, c.Expect = dir, c.Join[:1], 1
		if i > 0 {
			c.Dir, c.Expect = "", 0
			caller(c)
		}
	}))
}

func asLightClient(c *node.Config) { c.ClientOnly = true }

func TestALoneNodeInMemoryGrantsNoHoldThatAnEarlierProcessPromised(t *testing.T) {
	t.Parallel()
	takes := map[string]func(context.Context, *node.Node) (context.Context, error){
		"lock": func(ctx context.Context, n *node.Node) (context.Context, error) {
			s, err := n.Session(ctx, time.Hour)
			if err != nil {
				return nil, err
			}
			_, err = n.Mutex("migrate").TryLock(ctx, lock.WithSession(s))
			return s.Context(), err
		},
		"election": func(ctx context.Context, n *node.Node) (context.Context, error) {
			l, err := n.Election("scheduler").Campaign(ctx, nil)
			if err != nil {
				return nil, err
			}
			return l.Context(), nil
		},
	}
	callers := map[string]func(*node.Config){"client": asLightClient, "non-voter": func(c *node.Config) { c.NonVoter = true }}
	for _, tc := range []struct {
		hold, caller string
		next         int
	}{{"lock", "client", 2}, {"lock", "non-voter", 0}, {"election", "client", 0}, {"election", "non-voter", 2}} {
		t.Run(tc.hold+" of a "+tc.caller, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c := loneWithCallers(t, "", callers[tc.caller])
				held, err := takes[tc.hold](t.Context(), c.Node(1))
				require.NoError(t, err)
				time.Sleep(20 * time.Second)
				require.NoError(t, held.Err(), "a short lease is renewed in time")

				c.Isolate(1) // so that it cannot learn of the restart
				c.Crash(0, 2)
				c.Restart(0, 2)
				_, err = takes[tc.hold](t.Context(), c.Node(tc.next))
				require.NoError(t, err)
				require.Error(t, held.Err(), "two holders")
			})
		})
	}
}

func TestALoneNodeInMemoryDelaysOnlyHoldsAndShortensOnlyOthersLeases(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := loneWithCallers(t, "", asLightClient)
		began := time.Now()
		_, err := c.Node(1).Counter("c").Add(t.Context(), 1)
		require.NoError(t, err)
		require.Less(t, time.Since(began), time.Second)

		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		_, err = c.Node(1).Mutex("m").Lock(ctx)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorIs(t, err, consensus.ErrNoQuorum, "nothing has happened")
		require.ErrorContains(t, err, "give that node a Dir")

		for i, want := range []time.Duration{time.Hour, 5 * time.Second} {
			s, err := c.Node(i).Session(t.Context(), time.Hour)
			require.NoError(t, err)
			require.Equal(t, want, s.TTL())
			require.NoError(t, s.Suspend(t.Context()))
			time.Sleep(time.Minute) // the cluster keeps it for the whole TTL
			s, err = c.Node(i).Resume(t.Context(), s.ID(), s.Secret())
			require.NoError(t, err)
			require.Equal(t, want, s.TTL())
		}
	})
}

func TestAShortenedSessionThatHasExpiredFreesItsLocks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := loneWithCallers(t, "", asLightClient)
		s, err := c.Node(1).Session(t.Context(), time.Hour)
		require.NoError(t, err)
		_, err = c.Node(1).Mutex("m").Lock(t.Context(), lock.WithSession(s))
		require.NoError(t, err)

		c.Isolate(1)
		time.Sleep(20 * time.Second)
		require.True(t, s.Expired())
		c.Heal()
		ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
		defer cancel()
		_, err = c.Node(2).Mutex("m").Lock(ctx)
		require.NoError(t, err)
	})
}

func TestALoneNodeThatNoCallerOutlivesGrantsAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for _, start := range []func() *node.Node{
			func() *node.Node { return nodetest.Single(t) },
			func() *node.Node { return loneWithCallers(t, "/data", asLightClient).Node(1) },
		} {
			n := start()
			began := time.Now()
			s, err := n.Session(t.Context(), time.Hour)
			require.NoError(t, err)
			_, err = n.Mutex("m").Lock(t.Context(), lock.WithSession(s))
			require.NoError(t, err)
			require.Less(t, time.Since(began), time.Second)
			require.Equal(t, time.Hour, s.TTL())
		}
	})
}
