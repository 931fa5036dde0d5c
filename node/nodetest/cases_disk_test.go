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
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
)

// A disk that says synced and is not loses what its node has acknowledged. The leader,
// which counts on it, finds that out.
func TestRF03_AFollowerWhoseDiskLiedStopsToVoteAndTheHostLives(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		lead := c.Index(c.WaitLeader(t.Context()))
		liar := (lead + 1) % 3
		put(t, c.Node(lead), "k", "honest")
		time.Sleep(time.Second)
		c.Disk(liar).Lie(true)
		for i := range 100 {
			put(t, c.Node(liar), "k", fmt.Sprint(i))
		}
		c.Crash(liar)
		c.Disk(liar).Lie(false)
		require.NoError(t, c.Begin(t.Context(), liar))
		until(t, 10*time.Second, "the gap is found", func() bool { return status(t, c.Node(liar)).Err != nil })
		require.ErrorContains(t, status(t, c.Node(liar)).Err, "lost")
		require.Equal(t, "99", get(t, c.Node(liar), "k"), "it is a client of the others")
		put(t, c.Node(liar), "k", "more")

		c.Crash(liar)
		c.Wipe(liar)
		c.Restart(liar)
		name := c.Node(liar).Name()
		until(t, time.Minute, name+" votes again", func() bool {
			s := status(t, c.Node(liar))
			return slices.Contains(s.Voters, name) && s.Applied > 1 && len(s.Standbys) == 0
		})
		sameState(t, c, 0, 1, 2)
	})
}

// fillUp leaves a disk without room and returns once a write through node has met that, or
// has got by without that disk.
func fillUp(t *testing.T, c *nodetest.Cluster, through int, which ...int) (err error) {
	t.Helper()
	for _, i := range which {
		c.Disk(i).Room(c.Disk(i).Used())
	}
	for range 100 { // what is reserved already is used up first
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		_, err = c.Node(through).KV("").Put(ctx, "large", make([]byte, 128<<10))
		cancel()
		if err != nil {
			break
		}
	}
	return err
}

func TestRF20_ReadersAndHoldersAreNotMisledByFullDisks(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		lead := c.Index(c.WaitLeader(t.Context()))
		other := (lead + 1) % 3
		put(t, c.Node(lead), "k", "old")
		holds := hold(t, c, 0, 1, 2)
		require.NoError(t, fillUp(t, c, other, lead), "two can write")
		require.NotEqual(t, c.Node(lead).Name(), status(t, c.Node(other)).Leader, "the third has met its limit")
		put(t, c.Node(other), "k", "new")
		require.Equal(t, "new", get(t, c.Node(lead), "k"))
		h, err := c.Node(lead).Mutex("taken on the full disk").Lock(t.Context())
		require.NoError(t, err)
		holds = append(holds, h)
		for _, h := range holds {
			require.NoError(t, h.Verify(t.Context()))
		}

		require.ErrorIs(t, fillUp(t, c, other, 0, 1, 2), context.DeadlineExceeded)
		for i := range 3 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			if e, err := c.Node(i).KV("").Get(ctx, "k"); err == nil {
				require.Equal(t, "new", string(e.Value))
			} else {
				require.ErrorIs(t, err, consensus.ErrNoQuorum)
			}
			cancel()
		}
		for _, h := range holds { // no renewal can be written
			time.Sleep(time.Until(h.Deadline()))
			require.False(t, h.Valid())
			<-h.Context().Done() // told in the same moment, by whoever found it
			require.ErrorIs(t, context.Cause(h.Context()), lock.ErrLost)
		}
		for i := range 3 {
			c.Disk(i).Room(1 << 40)
		}
		require.Equal(t, "new", get(t, c.Node(lead), "k"))
		again, err := c.Node(lead).Mutex("of/0").Lock(t.Context())
		require.NoError(t, err)
		require.Equal(t, holds[0].Token()+1, again.Token())
	})
}

// A service whose disks are all full must come back, or nobody can make space in it.
func TestRF20_NodesStartOnFullDisksAndGoOnOnceThereIsRoom(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for what, end := range map[string]func(*nodetest.Cluster, int){
		"killed":        (*nodetest.Cluster).Kill,
		"without power": func(c *nodetest.Cluster, i int) { c.Crash(i) },
	} {
		synctest.Test(t, func(t *testing.T) {
			c := nodetest.New(t, 3)
			put(t, c.Node(0), "k", "old")
			require.ErrorIs(t, fillUp(t, c, 0, 0, 1, 2), context.DeadlineExceeded)
			for round := range 3 {
				for i := range 3 {
					end(c, i)
				}
				for i := range 3 {
					c.Disk(i).Room(c.Disk(i).Used())
					require.NoError(t, c.Begin(t.Context(), i), "%s, round %d", what, round)
				}
				require.Equal(t, "old", get(t, c.Node(round), "k"), "what is left of the segments is enough for an election")
			}
			require.ErrorIs(t, fillUp(t, c, 0, 0, 1, 2), context.DeadlineExceeded, "writes wait")
			for i := range 3 {
				c.Disk(i).Room(1 << 40)
			}
			put(t, c.Node(0), "k", "new")
			sameState(t, c, 0, 1, 2)
		})
	}
}

// The segments have not even room for a vote: nobody leads until there is some.
func TestRF20_NodesStartWithLogsThatAreFullToTheLastByte(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3, nodetest.Retain(0, 0, 0, 1<<20)) // small segments
		for i := range 3 {
			c.Disk(i).Room(c.Disk(i).Used())
		}
		for err := error(nil); err == nil; {
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
			_, err = c.Node(0).KV("").Put(ctx, "k", []byte("v"))
			cancel()
		}
		for range 10 {
			for i := range 3 {
				c.Kill(i)
				require.NoError(t, c.Begin(t.Context(), i))
			}
			time.Sleep(10 * time.Second)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := c.Node(0).KV("").Get(ctx, "k")
		require.ErrorIs(t, err, consensus.ErrNoQuorum)
		require.ErrorContains(t, err, "the disk of this node is full")
		require.True(t, status(t, c.Node(0)).DiskFull)
		for i := range 3 {
			c.Disk(i).Room(1 << 40)
		}
		put(t, c.Node(0), "k", "new")
		time.Sleep(5 * time.Second)
		require.False(t, status(t, c.Node(0)).DiskFull)
		sameState(t, c, 0, 1, 2)
	})
}

func TestRF26_LocksThroughANodeWithAHungDiskAreTakenAndKept(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		lead := c.Index(c.WaitLeader(t.Context()))
		for _, who := range []int{(lead + 1) % 3, lead} {
			held, err := c.Node(who).Mutex("held").Lock(t.Context())
			require.NoError(t, err)
			release := hang(c.Disk(who))
			defer release()
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			began := time.Now()
			taken, err := c.Node(who).Mutex("taken").Lock(ctx)
			require.NoError(t, err)
			require.Less(t, time.Since(began), 3*time.Second)
			time.Sleep(time.Minute)
			for _, h := range []*lock.Hold{held, taken} {
				require.True(t, h.Valid(), "its session is renewed through the others")
				require.NoError(t, h.Verify(ctx))
				require.NoError(t, h.Unlock(ctx))
			}
			release()
			time.Sleep(5 * time.Second)
		}
	})
}

// What is kept of the log for voters that lag is no reason to stand still.
func TestRF20_ALogThatHasFilledTheDiskMakesRoomForItself(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3, nodetest.Retain(60, 1<<20, 16<<20, 16<<20))
		for i := range 3 {
			c.Disk(i).Room(c.Disk(i).Used() + 12<<20)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for i := range 500 {
			store := c.Node(i % 3).KV("")
			rev, err := store.Put(ctx, "k", make([]byte, 64<<10))
			require.NoError(t, err, "after %d values", i)
			require.NoError(t, store.Compact(ctx, rev)) // the state stays small, and only the log grows
		}
		sameState(t, c, 0, 1, 2)
	})
}
