package nodetest_test

import (
	"context"
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
)

func TestAPausedLeaderIsReplacedAndFollowsWhenItGoesOn(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		old := c.Index(c.WaitLeader(t.Context()))
		other := c.Node((old + 1) % 3)
		before, err := other.Status(t.Context())
		require.NoError(t, err)

		began := time.Now()
		c.Pause(old, 5*time.Second)
		_, err = other.KV("").Put(t.Context(), "k", []byte("v"))
		require.NoError(t, err)
		require.Less(t, time.Since(began), 5*time.Second, "the others do not wait for it")
		during, err := other.Status(t.Context())
		require.NoError(t, err)
		require.NotEqual(t, before.Leader, during.Leader)

		e, err := c.Node(old).KV("").Get(t.Context(), "k")
		require.NoError(t, err)
		require.Equal(t, "v", string(e.Value))
		require.GreaterOrEqual(t, time.Since(began), 5*time.Second, "nothing reaches it before the end")
		after, err := c.Node(old).Status(t.Context())
		require.NoError(t, err)
		require.Equal(t, during.Leader, after.Leader)
	})
}

func TestLinksAreAsSlowAsTheyAreSet(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		slow := memnet.Rule{Delay: 20 * time.Millisecond}
		c := nodetest.New(t, 3, nodetest.Links(slow))
		lead := c.Index(c.WaitLeader(t.Context()))
		write := func() time.Duration {
			_, err := c.Node(lead).KV("").Put(t.Context(), "k", nil)
			require.NoError(t, err)
			began := time.Now()
			_, err = c.Node(lead).KV("").Put(t.Context(), "k", nil)
			require.NoError(t, err)
			return time.Since(began)
		}
		require.GreaterOrEqual(t, write(), 40*time.Millisecond, "a round trip to a majority")
		for _, i := range []int{1, 2} { // the way back is as slow as ever
			c.SetLink(lead, (lead+i)%3, memnet.Rule{})
		}
		took := write()
		require.GreaterOrEqual(t, took, 20*time.Millisecond)
		require.Less(t, took, 40*time.Millisecond)
		for _, i := range []int{1, 2} {
			c.SetLink(lead, (lead+i)%3, slow)
		}
		c.SetLinks(memnet.Rule{})
		require.Less(t, write(), 20*time.Millisecond, "no link keeps what it had")
	})
}

func TestNodesThatNeedOneAnotherRestartTogether(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		_, err := c.Node(0).KV("").Put(t.Context(), "k", []byte("v"))
		require.NoError(t, err)
		c.Isolate(1)
		c.Crash(0, 1, 2)
		require.Nil(t, c.Node(1))
		c.Restart(0, 1, 2)
		require.NoError(t, c.Node(1).Leave(t.Context()))
		c.Restart(1)
		e, err := c.Node(1).KV("").Get(t.Context(), "k")
		require.NoError(t, err)
		require.Equal(t, "v", string(e.Value))
	})
}

// strict is a testing.TB whose Fatalf is what the test looks at.
type strict struct {
	*standIn
	said string
}

func (s *strict) Fatalf(f string, args ...any) {
	s.said = fmt.Sprintf(f, args...)
	runtime.Goexit()
}

func TestMisuseEndsTheTestAndNamesWhatExists(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tb := &strict{standIn: &standIn{}}
		c := nodetest.New(tb, 3)
		defer tb.end()
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		c.Crash(2)
		for name, misuse := range map[string]struct {
			do   func()
			said string
		}{
			"index":     {func() { c.Index("n7") }, `no node is named "n7": there are n0, n1, n2`},
			"node":      {func() { c.Node(3) }, "there is no node 3: this cluster has 0 to 2"},
			"isolate":   {func() { c.Isolate(-1) }, "there is no node -1: this cluster has 0 to 2"},
			"one way":   {func() { c.OneWay(0, 9) }, "there is no node 9"},
			"link":      {func() { c.SetLink(9, 0, memnet.Rule{}) }, "there is no node 9"},
			"partition": {func() { c.Partition([]int{0}, []int{0, 1}) }, "n0 is in two groups of the partition [[0] [0 1]]"},
			"group":     {func() { c.Partition([]int{0}, []int{5}) }, "there is no node 5"},
			"crash":     {func() { c.Crash(2) }, "n2 is down: Restart it first"},
			"pause":     {func() { c.Pause(2, time.Second) }, "n2 is down: Restart it first"},
			"restart":   {func() { c.Restart(0) }, "restart of n0, which runs: Crash, Leave or Close it first"},
			"none":      {func() { nodetest.New(tb, 0) }, "a cluster of 0 nodes: use 1 or more"},
			"leader":    {func() { c.WaitLeader(ended) }, "no node leads: context canceled"},
			"port": {func() {
				nodetest.New(tb, 1, nodetest.Configure(func(_ int, c *node.Config) { c.Listen = "127.0.0.1:0" }))
			}, `Listen of n0 is "127.0.0.1:0": use an IP address and a port, such as 127.0.0.1:7946`},
		} {
			tb.said = ""
			done := make(chan struct{})
			go func() {
				defer close(done)
				misuse.do()
			}()
			<-done
			require.Contains(t, tb.said, misuse.said, name)
		}
	})
}
