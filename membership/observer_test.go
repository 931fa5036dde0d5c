package membership

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/transport/memnet"
)

func observing(c *nodeConfig) { c.observe = true }

func TestAnObserverFollowsTheMembersAndIsNeverOne(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	inBubble(t, func(t *testing.T, mem *memnet.Net) {
		nodes := group(t, mem, 4, seedsOf(1))
		o := bring(t, mem, 9, []string{ip(8), ip(0)}, observing)
		require.True(t, o.sees("n00", "n01", "n02", "n03"), "the list is complete when Observe returns")

		require.NoError(t, nodes[3].Leave(t.Context()))
		eventually(t, 5*time.Second, func() bool { return slices.Contains(o.kinds("n03"), Left) }, "a leave is seen")
		nodes[0].crash() // the only seed that answers
		eventually(t, 30*time.Second, func() bool { return slices.Contains(o.kinds("n00"), Failed) }, "a failure is seen")
		require.True(t, o.sees("n01", "n02"))
		require.Equal(t, []Kind{Joined}, o.kinds("n01"))
		requireAlternation(t, o)

		o.crash()
		time.Sleep(20 * time.Second)
		for _, n := range nodes {
			require.Empty(t, n.kinds(o.cfg.name))
		}
		stopAll(nodes[1:]...)
	})
}

func TestAnObserverListsMembersThatFailedLongBefore(t *testing.T) {
	inBubble(t, func(t *testing.T, mem *memnet.Net) {
		nodes := group(t, mem, 2, seedsOf(1))
		nodes[1].crash()
		time.Sleep(2 * time.Minute) // gossip has forgotten it
		o := bring(t, mem, 9, seedsOf(1), observing)
		members := slices.Collect(o.Members())
		require.Len(t, members, 2)
		require.Equal(t, StateFailed, members[1].State)
		require.Greater(t, time.Since(members[1].Since), time.Minute)

		nodes[0].crash()
		eventually(t, 30*time.Second, func() bool { return o.sees() }, "nobody is alive once nobody answers")
		back := nodes[0].again(mem)
		eventually(t, 30*time.Second, func() bool { return o.sees("n00") }, "the seed is found again")
		require.NoError(t, o.Leave(t.Context()))
		stopAll(o, back)
	})
}

func TestAnObserverLearnsWhyItIsRefused(t *testing.T) {
	inBubble(t, func(t *testing.T, mem *memnet.Net) {
		member := bring(t, mem, 0, nil)
		o := bring(t, mem, 9, seedsOf(1), observing, func(c *nodeConfig) { c.secret = []byte("another secret, long enough") })
		require.Len(t, o.Foreign(), 1)
		require.Contains(t, o.ForeignReason(o.Foreign()[0]), "secret")
		stopAll(o, member)
	})
}
