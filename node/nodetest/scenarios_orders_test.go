package nodetest_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
)

// limited is a ctx for one call of an operator.
func limited(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	t.Cleanup(cancel)
	return ctx
}

func refused(t *testing.T, err error, reason string) {
	t.Helper()
	var e *consensus.SeatError
	require.ErrorAs(t, err, &e)
	require.Contains(t, e.Reason, reason)
}

func TestTheLeadershipGoesWhereAnOperatorWants(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 4, nodetest.Configure(expect3))
		warm(t, c, 1, 0, 1, 2, 3)
		for i, by := range []int{3, 1, 0, 2, 2} { // whoever is asked
			to := fmt.Sprint("n", i%3)
			require.NoError(t, c.Node(by).Admin().Transfer(limited(t), to))
			require.Equal(t, to, c.WaitLeader(t.Context()))
			put(t, c.Node(by), "k", to)
		}
		refused(t, c.Node(0).Admin().Transfer(limited(t), "n3"), "does not vote")
		refused(t, c.Node(0).Admin().Transfer(limited(t), "n9"), "nobody goes by that name")
		require.ErrorIs(t, c.Node(0).Admin().Transfer(limited(t), "a b"), consensus.ErrInvalid)
	})
}

// The autopilot looks at them 60 times, and the voters stay as they were ordered. That zones
// change nothing either is shown in consensus/internal/core/voters.
func TestVotesGoWhereAnOperatorWantsAndStayThere(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 5, nodetest.Configure(expect3))
		warm(t, c, 2, 0, 1, 2, 3, 4)
		votes := func() []string { return slices.Sorted(slices.Values(status(t, c.Node(4)).Voters)) }
		leader := c.WaitLeader(t.Context())
		require.NoError(t, c.Node(4).Admin().Demote(limited(t), leader), "it hands its office on first")
		require.NotEqual(t, leader, c.WaitLeader(t.Context()))
		time.Sleep(time.Second)
		require.NotContains(t, votes(), leader)
		require.Contains(t, status(t, c.Node(4)).Standbys, leader)
		require.NoError(t, c.Node(1).Admin().Promote(limited(t), leader))
		require.NoError(t, c.Node(1).Admin().Promote(limited(t), leader), "it may be repeated")
		time.Sleep(time.Second)
		was := votes()
		require.Len(t, was, 3)
		for range 60 {
			time.Sleep(2 * time.Second)
			require.Equal(t, was, votes())
		}
		put(t, c.Node(0), "k", "v")
	})
}

// A leader that has just been elected has not heard of its standbys: it must not say that
// there is none.
func TestAnOrderToANewLeaderIsNotRefusedForThat(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 4, nodetest.Configure(expect3))
		warm(t, c, 1, 0, 1, 2, 3)
		lead := c.Index(c.WaitLeader(t.Context()))
		next, other := (lead+1)%3, (lead+2)%3
		for i := range 3 {
			c.SetLink(i, 3, memnet.Rule{Delay: 200 * time.Millisecond})
			c.SetLink(3, i, memnet.Rule{Delay: 200 * time.Millisecond})
		}
		require.NoError(t, c.Node(next).Admin().Transfer(limited(t), fmt.Sprint("n", next)))
		require.NoError(t, c.Node(next).Admin().Demote(limited(t), fmt.Sprint("n", other)))
	})
}

// On a busy host a healthy node misses some heartbeats, or is slow to answer a new leader.
func TestAnOrderWaitsForANodeThatIsBrieflySilent(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	const standby = 3
	for name, order := range map[string]func(t *testing.T, c *nodetest.Cluster, leader, follower int) error{
		"demote a new leader": func(t *testing.T, c *nodetest.Cluster, leader, follower int) error {
			admin := c.Node(leader).Admin()
			c.Pause(standby, 2500*time.Millisecond)
			require.NoError(t, admin.Transfer(limited(t), c.Node(follower).Name()))
			return admin.Demote(limited(t), c.Node(follower).Name())
		},
		"promote": func(t *testing.T, c *nodetest.Cluster, leader, _ int) error {
			c.Pause(standby, time.Second)
			time.Sleep(800 * time.Millisecond)
			return c.Node(leader).Admin().Promote(limited(t), c.Node(standby).Name())
		},
		"transfer": func(t *testing.T, c *nodetest.Cluster, leader, follower int) error {
			c.Pause(follower, time.Second)
			time.Sleep(800 * time.Millisecond)
			return c.Node(leader).Admin().Transfer(limited(t), c.Node(follower).Name())
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := nodetest.New(t, 4, nodetest.Configure(expect3))
				warm(t, c, 1, 0, 1, 2, 3)
				leader := c.Index(c.WaitLeader(t.Context()))
				require.NoError(t, order(t, c, leader, (leader+1)%3))
			})
		})
	}
}

func TestAnOrderThatNeedsADeadNodeIsRefusedWithinSeconds(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for name, tc := range map[string]struct {
		order  func(*node.Admin, context.Context, string) error
		target int // 0 is the follower that crashes, 1 the standby that crashes
		reason string
	}{
		"transfer": {(*node.Admin).Transfer, 0, "it does not answer"},
		"demote":   {(*node.Admin).Demote, 0, "there is no standby"},
		"promote":  {(*node.Admin).Promote, 1, "it is not a standby that has caught up"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := nodetest.New(t, 4, nodetest.Configure(expect3))
				warm(t, c, 1, 0, 1, 2, 3)
				leader := c.Index(c.WaitLeader(t.Context()))
				dead := []int{(leader + 1) % 3, 3}
				target := c.Node(dead[tc.target]).Name()
				c.Crash(dead...)
				time.Sleep(time.Second)
				// The second refusal does not wait again.
				for _, limit := range []time.Duration{6 * time.Second, 100 * time.Millisecond} {
					ctx, cancel := context.WithTimeout(t.Context(), limit)
					err := tc.order(c.Node(leader).Admin(), ctx, target)
					cancel()
					refused(t, err, tc.reason)
				}
			})
		})
	}
}

func TestADeadNodeLosesItsPlaceAtOnceAndALivingOneNever(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 4, nodetest.Configure(expect3))
		warm(t, c, 1, 0, 1, 2, 3)
		dead := (c.Index(c.WaitLeader(t.Context())) + 1) % 3
		name := fmt.Sprint("n", dead)
		refused(t, c.Node(3).Admin().Remove(limited(t), name), "is alive")
		c.Crash(dead)
		died := time.Now()
		until(t, 20*time.Second, "gossip knows", func() bool {
			return c.Node(3).Admin().Remove(limited(t), name) == nil
		})
		require.Less(t, time.Since(died), 20*time.Second, "it is replaced by itself after 30 s")
		until(t, 5*time.Second, "n3 has heard of it, too", func() bool {
			s := status(t, c.Node(3))
			return len(s.Voters) == 3 && !slices.Contains(append(s.Voters, s.Standbys...), name)
		})
		put(t, c.Node(3), "k", "v")
		c.Restart(dead)
		until(t, time.Minute, "it comes back as a newcomer", func() bool {
			return slices.Contains(status(t, c.Node(3)).Standbys, name)
		})
	})
}

func TestNoOrderCostsTheQuorum(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		leader := c.Index(c.WaitLeader(t.Context()))
		admin, other := c.Node(leader).Admin(), fmt.Sprint("n", (leader+1)%3)
		time.Sleep(5 * time.Second)
		refused(t, admin.Demote(limited(t), other), "there is no standby")
		refused(t, admin.Promote(limited(t), "n9"), "nobody goes by that name")
		c.Crash((leader + 1) % 3)
		time.Sleep(20 * time.Second)
		require.NoError(t, admin.Remove(limited(t), other))
		put(t, c.Node(leader), "k", "v")

		c.Isolate(leader)
		time.Sleep(5 * time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		err := admin.Demote(ctx, other)
		require.ErrorIs(t, err, consensus.ErrNoQuorum)
		require.ErrorIs(t, err, context.DeadlineExceeded)

		ended := make(chan error, 1)
		go func() { ended <- admin.Demote(context.Background(), other) }()
		time.Sleep(time.Second)
		c.Kill(leader)
		synctest.Wait()
		require.ErrorIs(t, <-ended, consensus.ErrClosed)
	})
}
