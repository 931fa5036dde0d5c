package nodetest_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
)

// thin links carry 2 MiB a second and queue a second of it, like a home router.
var thin = memnet.Rule{Delay: 500 * time.Microsecond, Rate: 2 << 20, Queue: time.Second}

const large = 8 << 20 // bytes of the state that is streamed: four seconds of such a link

// grow writes values of 256 KiB until the state has so many bytes, and all again, so that
// the logs let the first of them go.
func grow(t *testing.T, n *node.Node) {
	t.Helper()
	for i := range 2 * large >> 18 {
		_, err := n.KV("").Put(t.Context(), fmt.Sprint("large/", i%(large>>18)), make([]byte, 1<<18))
		require.NoError(t, err)
	}
}

// hold takes a lock for each of these nodes, which shows that its session lives on.
func hold(t *testing.T, c *nodetest.Cluster, which ...int) (holds []*lock.Hold) {
	t.Helper()
	for _, i := range which {
		h, err := c.Node(i).Mutex(fmt.Sprint("of/", i)).Lock(t.Context())
		require.NoError(t, err)
		holds = append(holds, h)
	}
	return holds
}

// calm ends the test unless leader, term and all holds are those of before, and nobody
// has begun an election since.
func calm(t *testing.T, e *ears, elections int64, before, after node.Status, holds []*lock.Hold) {
	t.Helper()
	require.Equal(t, elections, e.elections.Load(), "a heartbeat came so late that a voter asked for votes")
	require.Equal(t, before.Term, after.Term)
	require.Equal(t, before.Leader, after.Leader)
	for _, h := range holds {
		require.True(t, h.Valid())
		require.NoError(t, h.Verify(t.Context()))
	}
}

// Protocol 17: 8 MiB to a voter past the logs of the others, over links that the
// transfer could fill for seconds, while the others write: no heartbeat comes too late and
// no session ends.
func TestALargeStateStreamsToALateVoterAndNobodyNotices(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		e := newEars()
		c := nodetest.New(t, 3, nodetest.Retain(1000, 6<<20, 64<<10, 2<<20), nodetest.Links(thin), e.option())
		lead := index(c, 3, c.WaitLeader(t.Context()))
		late, other := (lead+1)%3, (lead+2)%3
		holds := hold(t, c, lead, other)
		c.Crash(late)
		grow(t, c.Node(lead))
		before, elections, began := status(t, c.Node(lead)), e.elections.Load(), time.Now()
		ctx, cancel := context.WithCancel(t.Context())
		load := writing(t, ctx, c.Node(other))
		require.NoError(t, c.Begin(t.Context(), late))
		until(t, 5*time.Minute, "the snapshot is installed", func() bool { return e.jumps.Load() > 0 })
		t.Logf("%v for %d MiB", time.Since(began), large>>20)
		holds = append(holds, hold(t, c, late)...)
		time.Sleep(5 * time.Second)
		cancel()
		<-load
		calm(t, e, elections, before, status(t, c.Node(lead)), holds)
		sameState(t, c, 0, 1, 2)
	})
}

// A transfer that took all of the link would make each of these wait for 80 to 130 ms.
func TestASnapshotLeavesRoomForOthersOnItsLink(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		e := newEars()
		c := nodetest.New(t, 3, shortLogs(), nodetest.Links(thin), e.option())
		lead := index(c, 3, c.WaitLeader(t.Context()))
		late := (lead + 1) % 3
		c.Crash(late)
		fill(t, c.Node(lead), 12, 256<<10)
		require.NoError(t, c.Begin(t.Context(), late))
		var took []time.Duration
		for e.jumps.Load() == 0 {
			began := time.Now()
			put(t, c.Node(late), "k", "v") // the answer comes on the link that the snapshot uses
			took = append(took, time.Since(began))
			time.Sleep(20 * time.Millisecond)
		}
		require.Greater(t, len(took), 20)
		slices.Sort(took)
		require.Less(t, took[len(took)/2], 50*time.Millisecond, "of %d", len(took))
	})
}

// writing writes until ctx ends, and then closes done.
func writing(t *testing.T, ctx context.Context, n *node.Node) (done chan struct{}) {
	done = make(chan struct{})
	go func() {
		defer close(done)
		for i := 0; ctx.Err() == nil; i++ {
			if _, err := n.KV("").Put(ctx, fmt.Sprint("load/", i%20), make([]byte, 200)); err != nil && ctx.Err() == nil {
				t.Error(err)
				return
			}
			time.Sleep(20 * time.Millisecond)
		}
	}()
	return done
}

// The same to a node that was not there before: it is invited, its log begins with the
// genesis, which nobody's log reaches, and later it has the vote of one that died.
func TestALargeStateStreamsToANewNodeThatThenVotes(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		e := newEars()
		c := nodetest.Empty(t, 4, nodetest.Retain(1000, 6<<20, 64<<10, 2<<20), nodetest.Links(thin), nodetest.Configure(expect3),
			nodetest.Configure(func(_ int, cfg *node.Config) { cfg.Logger = slog.New(e) }))
		for i := range 3 {
			require.NoError(t, c.Begin(t.Context(), i))
		}
		lead := index(c, 3, c.WaitLeader(t.Context()))
		holds := hold(t, c, 0, 1, 2)
		grow(t, c.Node(lead))
		before, elections := status(t, c.Node(lead)), e.elections.Load()
		require.NoError(t, c.Begin(t.Context(), 3))
		require.NoError(t, c.Node(3).Ready(t.Context()))
		holds = append(holds, hold(t, c, 3)...)
		ctx, cancel := context.WithCancel(t.Context())
		load := writing(t, ctx, c.Node((lead+1)%3))
		until(t, 5*time.Minute, "the snapshot is installed", func() bool { return e.jumps.Load() > 0 })
		time.Sleep(5 * time.Second)
		cancel()
		<-load
		calm(t, e, elections, before, status(t, c.Node(lead)), holds)
		require.Equal(t, []string{"n3"}, status(t, c.Node(lead)).Standbys)
		sameState(t, c, 0, 1, 2, 3)

		victim := (lead + 1) % 3
		c.Crash(victim)
		until(t, 2*time.Minute, "the newcomer votes in the place of the dead", func() bool {
			voters := status(t, c.Node(lead)).Voters
			return slices.Contains(voters, "n3") && len(voters) == 3
		})
		c.Crash((lead + 2) % 3) // with that one the leader has no majority without the newcomer
		put(t, c.Node(lead), "last", "one")
	})
}
