package nodetest_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/node/nodetest"
)

// hang stops every sync of a disk until release is called, which may be called twice.
func hang(disk *vfs.Mem) (release func()) {
	hung := make(chan struct{})
	disk.Fault(func(op vfs.Op) error {
		if op.Kind == vfs.OpSync {
			<-hung
		}
		return nil
	})
	return sync.OnceFunc(func() {
		disk.Fault(nil)
		close(hung)
	})
}

// readEvery reads through a node at every tick of its clock until stop is called:
// each read is a round of heartbeats, if the node leads.
func readEvery(t *testing.T, tick time.Duration, c *nodetest.Cluster, who ...int) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	for _, i := range who {
		kv := c.Node(i).KV("")
		for range 8 { // a read that waits must not keep the next one from its tick
			wg.Go(func() {
				for ctx.Err() == nil {
					short, done := context.WithTimeout(ctx, 4*tick)
					_, _ = kv.Get(short, "k")
					<-short.Done()
					done()
				}
			})
		}
	}
	return func() {
		cancel()
		wg.Wait()
	}
}

// Protocol 8: the follower that is to take over is cut off at that moment, so the
// transfer fails, and from then on every read round would reset the election timer of
// the other one. Only silence ends the office of the leader whose disk hangs.
func TestALeaderWithAHungDiskThatIsReadFromFallsSilent(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		lead := index(c, 3, c.WaitLeader(t.Context()))
		_, err := c.Node(lead).KV("").Put(t.Context(), "k", []byte("1"))
		require.NoError(t, err)
		s, err := c.Node(lead).Status(t.Context())
		require.NoError(t, err)
		// Of two followers that lack nothing the one with the lower raft id takes over.
		heir := index(c, 3, s.Voters[0])
		if heir == lead {
			heir = index(c, 3, s.Voters[1])
		}
		other := 3 - lead - heir
		stop := readEvery(t, 20*time.Millisecond, c, lead, other)
		defer stop()
		release := hang(c.Disk(lead))
		defer release()
		go func() { _, _ = c.Node(lead).KV("").Put(t.Context(), "k", []byte("2")) }()
		time.Sleep(400 * time.Millisecond) // it still counts as alive when the 500 ms are over
		c.Partition([]int{heir}, []int{lead, other})
		time.Sleep(time.Minute) // what was sent to it is given up
		c.Heal()
		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		_, err = c.Node(other).KV("").Put(ctx, "k", []byte("3"))
		require.NoError(t, err, "nobody is elected while the one whose disk hangs is heard")
		require.Less(t, time.Since(began), 5*time.Second, "P10")
		s, err = c.Node(other).Status(t.Context())
		require.NoError(t, err)
		require.NotEqual(t, c.Node(lead).Name(), s.Leader)
		stop()
		release()
		time.Sleep(5 * time.Second)
		sameState(t, c, 0, 1, 2)
	})
}

// Overview, decision 21: 500 ms without an answer of the disk, then one transfer. An
// election timeout is not waited for, unless the transfer fails.
func TestALeaderWithAHungDiskGivesItsOfficeAway(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		lead := index(c, 3, c.WaitLeader(t.Context()))
		_, err := c.Node(lead).KV("").Put(t.Context(), "k", []byte("1"))
		require.NoError(t, err)
		stop := readEvery(t, 20*time.Millisecond, c, 0, 1, 2)
		defer stop()
		for _, who := range []int{(lead + 1) % 3, lead} { // a follower's does no harm
			release := hang(c.Disk(who))
			defer release()
			began := time.Now()
			_, err = c.Node((who+1)%3).KV("").Put(t.Context(), "k", []byte("2"))
			took := time.Since(began)
			require.NoError(t, err)
			if who != lead {
				require.Less(t, took, 50*time.Millisecond)
			} else {
				require.Greater(t, took, 400*time.Millisecond)
				require.Less(t, took, 700*time.Millisecond)
			}
			time.Sleep(10 * time.Second)
			release()
			time.Sleep(2 * time.Second)
			sameState(t, c, 0, 1, 2)
			s, err := c.Node(who).Status(t.Context())
			require.NoError(t, err)
			require.NotEqual(t, c.Node(who).Name(), s.Leader)
			require.NoError(t, c.Node(who).Ready(t.Context()), "it comes back by itself")
			if who != lead {
				require.Equal(t, c.Node(lead).Name(), s.Leader)
			}
		}
	})
}
