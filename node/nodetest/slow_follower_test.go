package nodetest_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
)

const lagBytes = 900_000

// writeLag writes lagBytes in small values, and returns the last revision.
func writeLag(t *testing.T, n *node.Node) (rev kv.Rev) {
	t.Helper()
	for k := range 90 {
		var err error
		rev, err = n.KV("").Put(t.Context(), fmt.Sprint(k), make([]byte, lagBytes/90))
		require.NoError(t, err)
	}
	return rev
}

// requireSentOnce waits until the replica of n has a write that follows the lag, and then until the
// links are idle. All traffic since before, including heartbeats and gossip, must be less than two copies.
func requireSentOnce(t *testing.T, c *nodetest.Cluster, writer, n *node.Node, before memnet.Stats) {
	t.Helper()
	rev, err := writer.KV("").Put(t.Context(), "last", nil)
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		e, err := n.KV("").Get(t.Context(), "last", kv.Stale(time.Hour))
		return err == nil && e.Rev == rev
	}, 5*time.Minute, 100*time.Millisecond)
	time.Sleep(5 * time.Second)
	sent := c.Network().Stats().Bytes - before.Bytes
	require.Greater(t, sent, uint64(lagBytes), "the replica did not lag")
	require.Less(t, sent, uint64(2*lagBytes))
}

func TestAFailoverOnSlowLinksSendsALaggingFollowerEachEntryOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		leader := c.Index(c.WaitLeader(t.Context()))
		next, behind := c.Node((leader+1)%3), (leader+2)%3
		hold, err := next.Mutex("billing").Lock(t.Context())
		require.NoError(t, err)
		c.OneWay(leader, behind)
		writeLag(t, next)
		c.SetLinks(memnet.Rule{Delay: time.Millisecond, Rate: 300_000})
		before := c.Network().Stats()
		c.Isolate(leader)
		requireSentOnce(t, c, next, c.Node(behind), before)
		require.True(t, hold.Valid())
	})
}

func TestAStandbyThatLagsInAFailoverIsSentEachEntryOnce(t *testing.T) {
	testsize.LargeRaced(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 4, nodetest.Configure(func(_ int, cfg *node.Config) { cfg.Voters = 3 }))
		leader := c.Index(c.WaitLeader(t.Context()))
		writer := c.Node((leader + 1) % 4)
		var standbys []string
		require.Eventually(t, func() bool {
			status, err := writer.Status(t.Context())
			standbys = status.Standbys
			return err == nil && len(standbys) == 1
		}, time.Minute, 100*time.Millisecond)
		standby := c.Index(standbys[0])
		if writer == c.Node(standby) {
			writer = c.Node((leader + 2) % 4)
		}
		time.Sleep(time.Second)
		c.OneWay(leader, standby)
		writeLag(t, writer)
		c.SetLinks(memnet.Rule{Delay: time.Millisecond, Rate: 300_000})
		before := c.Network().Stats()
		c.Isolate(leader)
		requireSentOnce(t, c, writer, c.Node(standby), before)
	})
}
