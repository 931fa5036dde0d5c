package service_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/testsize"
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
	testsize.Medium(t)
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
