package service_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/service"
)

// oneEach starts a cluster whose node i offers "n<i>:1".
func oneEach(t *testing.T, nodes int) (*nodetest.Cluster, []*service.Catalog) {
	c := nodetest.New(t, nodes)
	var catalogs []*service.Catalog
	for i := range nodes {
		catalogs = append(catalogs, open(t, c.Node(i)))
		register(t, catalogs[i], fmt.Sprintf("n%d:1", i))
	}
	time.Sleep(10 * time.Second) // gossip has told every node who votes
	return c, catalogs
}

func TestADeadNodeIsVetoedAndThenDeleted(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, catalogs := oneEach(t, 3)
		require.Len(t, lookup(t, catalogs[0]), 3)
		c.Crash(2)
		time.Sleep(9 * time.Second)
		require.Equal(t, []string{"n0:1", "n1:1"}, addrsOf(lookup(t, catalogs[0])))
		require.Equal(t, "its node has failed", lookup(t, catalogs[0], service.Unhealthy())[2].Reason)
		time.Sleep(15 * time.Second)
		require.Len(t, lookup(t, catalogs[0], service.Unhealthy()), 2)
	})
}

func TestTheRecordOfARestartedNodeIsVetoedUntilItRegistersAgain(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, catalogs := oneEach(t, 3)
		c.Crash(2)
		c.Restart(2)
		time.Sleep(time.Second)
		require.Equal(t, []string{"n0:1", "n1:1"}, addrsOf(lookup(t, catalogs[0])))
		register(t, open(t, c.Node(2)), "n2:1")
		time.Sleep(30 * time.Second)
		require.Len(t, lookup(t, catalogs[0]), 3)
	})
}

func TestALeavingNodeIsGoneAtOnce(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, catalogs := oneEach(t, 3)
		require.Len(t, lookup(t, catalogs[0]), 3)
		require.NoError(t, c.Node(2).Leave(t.Context()))
		time.Sleep(20 * time.Millisecond)
		require.Equal(t, []string{"n0:1", "n1:1"}, addrsOf(lookup(t, catalogs[0], service.Unhealthy())))
		require.NoError(t, catalogs[2].Close())
	})
}

func TestNoInstanceDisappearsDuringOrAfterALossOfQuorum(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		c, catalogs := oneEach(t, 5)
		var voters, rest []int
		for m := range c.Node(0).Members() {
			if m.Voter && len(voters) < 2 {
				voters = append(voters, c.Index(m.Name))
			} else {
				rest = append(rest, c.Index(m.Name))
			}
		}
		require.Len(t, voters, 2)
		var lowest atomic.Int32
		lowest.Store(5)
		go func() {
			for list, err := range catalogs[rest[0]].Watch(ctx, "orders") {
				if err == nil {
					lowest.Store(min(lowest.Load(), int32(len(list))))
				}
			}
		}()
		time.Sleep(time.Second)

		c.Crash(voters...)
		time.Sleep(time.Minute)
		var alive []string
		for _, i := range rest {
			alive = append(alive, fmt.Sprintf("n%d:1", i))
		}
		require.Equal(t, alive, addrsOf(lookup(t, catalogs[rest[0]])), "gossip vetoes without a quorum")
		for _, i := range rest {
			require.Equal(t, alive, addrsOf(lookup(t, open(t, c.Node(i)))), "a cold reader on n%d", i)
		}
		brief, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_, err := catalogs[rest[1]].Register(brief, service.Instance{Name: "orders", Addr: "late:1"})
		require.ErrorIs(t, err, consensus.ErrNoQuorum)

		c.Restart(voters...)
		time.Sleep(time.Minute)
		require.Equal(t, alive, addrsOf(lookup(t, catalogs[rest[0]], service.Unhealthy())))
		require.EqualValues(t, 3, lowest.Load())
	})
}

func TestAReaderThatWasCutOffConvergesAfterCompaction(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, catalogs := oneEach(t, 4)
		reader := 0
		for m := range c.Node(0).Members() {
			if !m.Voter {
				reader = c.Index(m.Name)
			}
		}
		writer := (reader + 1) % 4
		require.Len(t, lookup(t, catalogs[reader]), 4)
		c.Isolate(reader)
		time.Sleep(30 * time.Second)
		register(t, catalogs[writer], "new:1")
		require.NoError(t, c.Node(writer).KV("").Compact(t.Context(), nextRevision(t, c.Node(writer))))
		c.Heal()
		time.Sleep(time.Minute)
		require.Len(t, lookup(t, catalogs[reader]), 5)
		require.Len(t, lookup(t, catalogs[writer]), 5, "the reader has registered its own instance again")
	})
}

func TestAnExpiredRecordLingersUnlessAnOlderReleaseWroteIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, n := t.Context(), nodetest.Single(t)
		c, keys := open(t, n), n.KV(service.Prefix)
		s, err := n.Session(ctx, time.Minute)
		require.NoError(t, err)
		for addr, omit := range map[string]string{"new:1": "", "old:1": `,"lingers":true`} {
			owner := open(t, n)
			register(t, owner, addr)
			e, err := keys.Get(ctx, "orders/n0/"+addr)
			require.NoError(t, err)
			_, err = keys.Put(ctx, e.Key, []byte(strings.Replace(string(e.Value), omit, "", 1)), kv.Ephemeral(s))
			require.NoError(t, err)
			require.NoError(t, owner.Close())
		}
		exists := func() bool {
			found, err := c.Exists(ctx, "orders")
			require.NoError(t, err)
			return found
		}
		require.Len(t, lookup(t, c), 2, "Close leaves a key that was taken over")
		require.True(t, exists())
		require.NoError(t, s.Close(ctx))
		time.Sleep(9 * time.Second)
		require.Equal(t, []string{"new:1"}, addrsOf(lookup(t, c)))
		require.True(t, exists())
		time.Sleep(2 * time.Second)
		require.Empty(t, lookup(t, c))
		require.False(t, exists())
	})
}

func TestAVerdictNeedsNoHeadroom(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, n := t.Context(), nodetest.Single(t)
		c := open(t, n)
		r := register(t, c, "a:1")
		for i := range 10 {
			_, err := n.KV("").Put(ctx, fmt.Sprint(i), make([]byte, kv.MaxValue))
			require.NoError(t, err)
		}
		require.Len(t, lookup(t, c), 1)
		require.NoError(t, n.Admin().SetLimit(ctx, node.LimitKeyBytes, 1<<20))
		const reason = `the "ünïcode" of a long reason`
		require.NoError(t, r.Drain(ctx, reason))
		require.Empty(t, lookup(t, c))
		require.Equal(t, `draining: the "ü`, lookup(t, c, service.Unhealthy())[0].Reason)
		require.NoError(t, r.Undrain(ctx))
		require.Len(t, lookup(t, c), 1)

		require.NoError(t, r.Drain(ctx, reason))
		require.NoError(t, n.Admin().SetLimit(ctx, node.LimitKeyBytes, 100<<20))
		time.Sleep(61 * time.Second)
		require.Equal(t, "draining: "+reason, lookup(t, c, service.Unhealthy())[0].Reason)
	})
}
