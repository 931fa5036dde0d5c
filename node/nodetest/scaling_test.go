package nodetest_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// stopFunc is Leave or Decommission.
type stopFunc func(*node.Node, context.Context) error

// stopNodes stops the named nodes, at once or in this order, and requires each to succeed in time.
func stopNodes(t *testing.T, c *nodetest.Cluster, stop stopFunc, together bool, limit time.Duration, names ...string) {
	t.Helper()
	errs := make([]error, len(names))
	var wg sync.WaitGroup
	for i, name := range names {
		n := c.Node(c.Index(name))
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			began := time.Now()
			if errs[i] = stop(n, ctx); errs[i] == nil && time.Since(began) > limit {
				errs[i] = fmt.Errorf("%s took %v", name, time.Since(began))
			}
		})
		if !together {
			wg.Wait()
		}
	}
	wg.Wait()
	for _, err := range errs {
		require.NoError(t, err)
	}
}

func leaderStatus(t *testing.T, c *nodetest.Cluster) node.Status {
	t.Helper()
	return status(t, c.Node(c.Index(c.WaitLeader(limited(t)))))
}

// leaderFirst returns the voters, beginning with the leader.
func leaderFirst(s node.Status) []string {
	return append([]string{s.Leader}, slices.DeleteFunc(slices.Clone(s.Voters), func(n string) bool { return n == s.Leader })...)
}

func inBothOrders(t *testing.T, name string, test func(t *testing.T, together bool)) {
	for _, together := range []bool{true, false} {
		t.Run(fmt.Sprint(name, "/together=", together), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, together) })
		})
	}
}

func TestVotesMoveToClientsWhenAllVotersAndStandbysLeave(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for _, size := range []struct{ voters, standbys int }{{1, 0}, {3, 2}, {5, 0}} {
		inBothOrders(t, fmt.Sprintf("%+v", size), func(t *testing.T, together bool) {
			all := 2*size.voters + size.standbys + 1
			c := nodetest.New(t, all, nodetest.Configure(func(i int, cfg *node.Config) {
				cfg.Voters, cfg.Standbys, cfg.Zone = size.voters, size.standbys, fmt.Sprint("z", i%3)
				if size.standbys == 0 {
					cfg.Standbys = -1
				}
				if cfg.Expect = all - 1; i == all-1 {
					cfg.NonVoter, cfg.Expect = true, 0
				}
			}))
			client := c.Node(all - 1)
			put(t, client, "k", "v")
			until(t, time.Minute, "standbys", func() bool { return len(leaderStatus(t, c).Standbys) == size.standbys })
			before := leaderStatus(t, c)
			leavers := append(leaderFirst(before), before.Standbys...)
			stopNodes(t, c, (*node.Node).Leave, together, 10*time.Second, leavers...)
			after := leaderStatus(t, c)
			require.Len(t, after.Voters, size.voters)
			for _, name := range append(leavers, client.Name()) {
				require.NotContains(t, slices.Concat(after.Voters, after.Standbys), name)
			}
			require.Equal(t, "v", get(t, client, "k"))
		})
	}
}

func TestAnyMajorityResumesAClusterThatHasLeft(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for _, voters := range []int{3, 5} {
		inBothOrders(t, fmt.Sprint(voters), func(t *testing.T, together bool) {
			var log notes
			c := nodetest.New(t, voters, nodetest.Configure(func(_ int, cfg *node.Config) {
				cfg.Voters, cfg.Logger = voters, slog.New(slog.NewTextHandler(&log, nil))
			}))
			names := leaderFirst(leaderStatus(t, c))
			put(t, c.Node(c.Index(names[0])), "k", "v")
			stopNodes(t, c, (*node.Node).Leave, together, 3*time.Second, names...)
			require.Contains(t, log.String(), "start a majority of the voters again")
			var first []int
			for _, name := range names[:voters/2+1] {
				first = append(first, c.Index(name))
			}
			c.Restart(first...)
			require.Equal(t, "v", get(t, c.Node(first[0]), "k"))
			require.ElementsMatch(t, names, leaderStatus(t, c).Voters)
		})
	}
}

func TestStoppingAllNodesAtOnceMovesNoVote(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 5, nodetest.Configure(expect3))
		warm(t, c, 2, 0, 1, 2)
		stopNodes(t, c, (*node.Node).Leave, true, 3*time.Second, "n0", "n1", "n2", "n3", "n4")
		c.Restart(0, 2)
		s := leaderStatus(t, c)
		require.ElementsMatch(t, []string{"n0", "n1", "n2"}, s.Voters)
		require.ElementsMatch(t, []string{"n3", "n4"}, s.Standbys)
	})
}

func TestNodesThatCannotComeBackShrinkTheVoterSetToOne(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for dir, stop := range map[string]stopFunc{"": (*node.Node).Leave, "/data": (*node.Node).Decommission} {
		inBothOrders(t, "dir="+dir, func(t *testing.T, together bool) {
			c := nodetest.New(t, 5, nodetest.Configure(func(_ int, cfg *node.Config) { cfg.Voters, cfg.Dir = 5, dir }))
			names := leaderFirst(leaderStatus(t, c))
			last := c.Node(c.Index(names[4]))
			put(t, last, "k", "before")
			stopNodes(t, c, stop, together, 5*time.Second, names[:4]...)
			require.Equal(t, names[4:], status(t, last).Voters)
			put(t, last, "k", "after")

			// Three of the five former voters are no cluster of their own, but new members.
			c.Restart(c.Index(names[0]), c.Index(names[1]), c.Index(names[2]))
			until(t, time.Minute, "three voters", func() bool { return len(status(t, last).Voters) == 3 })
			require.Equal(t, "after", get(t, c.Node(c.Index(names[0])), "k"))
			stopNodes(t, c, stop, together, 5*time.Second, names[0], names[1], names[2], names[4])
		})
	}
}

func TestDecommissionKeepsTheQuorumWhileAnotherVoterIsDown(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		names := leaderFirst(leaderStatus(t, c))
		c.Crash(c.Index(names[1]))
		stopNodes(t, c, (*node.Node).Decommission, false, 10*time.Second, names[0])
		put(t, c.Node(c.Index(names[2])), "k", "v")
		c.Restart(c.Index(names[1]))
		require.Equal(t, "v", get(t, c.Node(c.Index(names[1])), "k"))
	})
}

func TestDecommissionSaysWhenTheVoteStays(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 2, nodetest.Configure(func(i int, cfg *node.Config) {
			cfg.Join, cfg.Expect, cfg.NonVoter = cfg.Join[:1], 1-i, i == 1
		}))
		put(t, c.Node(1), "k", "v")
		refused(t, c.Node(0).Decommission(limited(t)), "it is the last voter")
		require.ErrorIs(t, c.Node(0).Decommission(limited(t)), consensus.ErrClosed)
		c.Restart(0)
		require.Equal(t, "v", get(t, c.Node(1), "k"))
	})
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		stopNodes(t, c, (*node.Node).Leave, false, 3*time.Second, "n0", "n1")
		refused(t, c.Node(2).Decommission(limited(t)), "there is no quorum")
	})
}

func TestLeaveReportsAVoteThatItHadNoTimeToHandOver(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 4, nodetest.Configure(expect3), nodetest.Configure(func(_ int, cfg *node.Config) { cfg.Standbys = -1 }))
		c.Disk(3).Room(c.Disk(3).Used()) // the successor cannot store the log
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		require.ErrorContains(t, c.Node(0).Leave(ctx), "still a voter")
		c.Restart(0)
		// A node that leaves for good shrinks the set rather than run out of time.
		stopNodes(t, c, (*node.Node).Decommission, false, time.Minute, "n0")
		require.ElementsMatch(t, []string{"n1", "n2"}, leaderStatus(t, c).Voters)
	})
}

func TestADrainingStandbyGetsNoVoteAndKeepsItsQuorum(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 4, nodetest.Configure(expect3))
		warm(t, c, 1, 0, 1, 2)
		written := make(chan error, 1)
		go func() {
			written <- c.Node(3).Mutex("m").Do(t.Context(), func(_ context.Context, h *lock.Hold) error {
				time.Sleep(3 * time.Second) // until 2 s after Leave begins
				return h.Verify(limited(t))
			})
		}()
		time.Sleep(time.Second)
		stopNodes(t, c, (*node.Node).Leave, true, 10*time.Second, "n0", "n1", "n2", "n3")
		require.NotErrorIs(t, <-written, consensus.ErrNoQuorum)
		c.Restart(0, 1)
		require.ElementsMatch(t, []string{"n0", "n1", "n2"}, leaderStatus(t, c).Voters)
		_, err := c.Node(0).Mutex("m").TryLock(limited(t))
		require.NoError(t, err, "the standby could release its lock")
	})
}

func TestDeadVotersAreRemovedWithoutAStandby(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 5, nodetest.Configure(func(_ int, cfg *node.Config) { cfg.Voters = 5 }))
		c.Crash(3)
		stopNodes(t, c, (*node.Node).Leave, false, 3*time.Second, "n4")
		for _, name := range []string{"n3", "n4", "n4"} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			require.NoError(t, c.Node(0).Admin().Remove(ctx, name))
			cancel()
		}
		s := leaderStatus(t, c)
		require.ElementsMatch(t, []string{"n0", "n1", "n2"}, s.Voters)
		require.Empty(t, s.Standbys)
		c.Crash(2)
		put(t, c.Node(0), "k", "v")
	})
}

func TestTheNumberOfVotersDoesNotDependOnWhoLeads(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 5, nodetest.Configure(expect3), nodetest.Configure(func(_ int, cfg *node.Config) { cfg.Voters = 3 }))
		restart := func(i, voters int) {
			stopNodes(t, c, (*node.Node).Leave, false, 10*time.Second, fmt.Sprint("n", i))
			c.Reconfigure(i, func(cfg *node.Config) { cfg.Voters = voters })
			c.Restart(i)
		}
		settlesAt := func(voters int) {
			until(t, time.Minute, fmt.Sprint(voters, " voters"), func() bool { return len(leaderStatus(t, c).Voters) == voters })
			for _, name := range leaderStatus(t, c).Voters {
				require.NoError(t, c.Node(0).Admin().Transfer(limited(t), name))
				time.Sleep(2 * time.Second)
				require.Len(t, leaderStatus(t, c).Voters, voters, "under %s", name)
			}
		}
		restart(4, 5)
		settlesAt(5)
		restart(0, 1) // a typo
		settlesAt(5)
		for i := range 3 {
			restart(i, 3)
		}
		settlesAt(3)
	})
}

func TestASoleVoterIsDemotedAndPromoted(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 2, nodetest.Configure(func(_ int, cfg *node.Config) { cfg.Voters = 1 }))
		warm(t, c, 1, 0, 1)
		was := leaderStatus(t, c)
		require.NoError(t, c.Node(0).Admin().Demote(limited(t), was.Leader))
		time.Sleep(5 * time.Second)
		require.Equal(t, was.Standbys, leaderStatus(t, c).Voters)
		require.NoError(t, c.Node(0).Admin().Promote(limited(t), was.Leader))
		time.Sleep(5 * time.Second)
		require.Equal(t, was.Voters, leaderStatus(t, c).Voters)
	})
}
