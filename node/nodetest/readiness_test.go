package nodetest_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// roles returns the leader's status.
func roles(t *testing.T, c *nodetest.Cluster) node.Status {
	s, err := c.Node(c.Index(c.WaitLeader(t.Context()))).Status(t.Context())
	require.NoError(t, err)
	return s
}

func readyWithin(t *testing.T, n *node.Node, d time.Duration) error {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	return n.Ready(ctx)
}

// However a voter comes back, any other voter may crash as soon as it is ready.
func TestReadyMeansThatTheNextNodeMayCrash(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for name, x := range map[string]struct {
		nodes  int
		dir    string
		leave  bool
		change func(*node.Config)
	}{
		"with its directory":        {3, "/data", false, func(*node.Config) {}},
		"wiped":                     {3, "/data", false, func(c *node.Config) { c.Dir = "/new" }},
		"wiped, beside a standby":   {4, "/data", false, func(c *node.Config) { c.Dir = "/new" }},
		"wiped after Leave":         {3, "/data", true, func(c *node.Config) { c.Dir = "/new" }},
		"in memory":                 {3, "", false, func(*node.Config) {}},
		"in memory after Leave":     {3, "", true, func(*node.Config) {}},
		"renamed":                   {3, "/data", false, func(c *node.Config) { c.Dir, c.Name = "/new", "other" }},
		"renamed, beside a standby": {4, "/data", false, func(c *node.Config) { c.Dir, c.Name = "/new", "other" }},
		"renamed after Leave":       {3, "", true, func(c *node.Config) { c.Name = "other" }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := nodetest.New(t, x.nodes, nodetest.Configure(func(_ int, c *node.Config) { c.Dir = x.dir }))
				time.Sleep(10 * time.Second)
				s := roles(t, c)
				followers := slices.DeleteFunc(s.Voters, func(name string) bool { return name == s.Leader })
				first, next := c.Index(followers[0]), c.Index(followers[1])
				if x.leave {
					require.NoError(t, c.Node(first).Leave(t.Context()))
				} else {
					c.Crash(first)
				}
				c.Reconfigure(first, x.change)
				c.Restart(first)
				c.Crash(next)
				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
				defer cancel()
				_, err := c.Node(first).KV("").Put(ctx, "k", nil)
				require.NoError(t, err)
			})
		})
	}
}

func TestAWipedStandbyIsReadyWhenItFollowsTheLog(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 4)
		time.Sleep(10 * time.Second)
		i := c.Index(roles(t, c).Standbys[0])
		c.Crash(i)
		c.Reconfigure(i, func(c *node.Config) { c.Dir = "/new" })
		c.Restart(i)
		s, err := c.Node(i).Status(t.Context())
		require.NoError(t, err)
		require.NotZero(t, s.Applied)
	})
}

// A forgotten volume stops a rolling update at its first node.
func TestAVoterThatCannotTakeItsVoteBackIsNotReady(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		c.Crash(2)
		c.Reconfigure(2, func(c *node.Config) { c.Dir = "" })
		require.NoError(t, c.Begin(t.Context(), 2))
		require.ErrorContains(t, readyWithin(t, c.Node(2), 2*time.Minute), "cannot take it without a Dir")
		_, err := c.Node(2).KV("").Put(t.Context(), "k", nil)
		require.NoError(t, err, "calls do not wait")
		for i := range 3 {
			s, err := c.Node(i).Status(t.Context())
			require.NoError(t, err)
			require.ElementsMatch(t, []string{"n0", "n1"}, s.Voters, "n%d", i)
			require.Equal(t, []string{"n2"}, s.Superseded, "n%d", i)
			require.Zero(t, s.Tolerates, "n%d", i)
		}
	})
}

func TestAnotherNodesFailureMakesNobodyUnready(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 7)
		time.Sleep(10 * time.Second)
		s := roles(t, c)
		client := 0
		for slices.Contains(slices.Concat(s.Voters, s.Standbys), c.Node(client).Name()) {
			client++
		}
		down := c.Index(slices.DeleteFunc(s.Voters, func(name string) bool { return name == s.Leader })[0])
		c.Crash(down, client)
		time.Sleep(time.Second)
		require.NoError(t, c.Begin(t.Context(), client))
		require.NoError(t, readyWithin(t, c.Node(client), 5*time.Second), "it has its directory, and stands for no voter")
		for i := range 7 {
			if i != down {
				require.NoError(t, readyWithin(t, c.Node(i), time.Second), "n%d", i)
			}
		}
	})
}

func TestAReadyNodeKnowsTheCurrentVoters(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 5)
		time.Sleep(10 * time.Second)
		for _, name := range roles(t, c).Voters {
			i := c.Index(name)
			require.NoError(t, c.Node(i).Leave(t.Context()))
			c.Wipe(i)
			c.Restart(i)
			s, err := c.Node(i).Status(t.Context())
			require.NoError(t, err)
			require.Empty(t, s.Superseded)
			require.ElementsMatch(t, roles(t, c).Voters, s.Voters)
			require.Equal(t, 1, s.Tolerates)
		}
	})
}

// The leader may hear from the new nodes before gossip shows them as members of the cluster.
func TestNodesThatJoinOneVoterTogetherAreReadyAsVoters(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.Empty(t, 4, nodetest.Configure(func(i int, c *node.Config) {
			if c.Join, c.Expect = c.Join[:1], 0; i == 0 {
				c.Expect = 1
			}
		}))
		c.Restart(0)
		time.Sleep(time.Second)
		c.Restart(1, 2, 3)
		require.Len(t, roles(t, c).Voters, 3)
	})
}
