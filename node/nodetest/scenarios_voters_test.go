package nodetest_test

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// until waits, in fake time, for something that the cluster does by itself.
func until(t *testing.T, d time.Duration, what string, is func() bool) {
	t.Helper()
	for end := time.Now().Add(d); !is(); time.Sleep(100 * time.Millisecond) {
		require.True(t, time.Now().Before(end), "%s: not within %v", what, d)
	}
}

func status(t *testing.T, n *node.Node) node.Status {
	t.Helper()
	s, err := n.Status(t.Context())
	require.NoError(t, err)
	return s
}

// warm waits until so many standbys have been told to every one of these nodes.
func warm(t *testing.T, c *nodetest.Cluster, standbys int, nodes ...int) {
	t.Helper()
	until(t, time.Minute, fmt.Sprint(standbys, " standbys"), func() bool {
		for _, i := range nodes {
			if len(status(t, c.Node(i)).Standbys) != standbys {
				return false
			}
		}
		return true
	})
	time.Sleep(2 * time.Second) // the autopilot looks at them twice
}

func put(t *testing.T, n *node.Node, key, value string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	_, err := n.KV("").Put(ctx, key, []byte(value))
	require.NoError(t, err)
}

func get(t *testing.T, n *node.Node, key string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	e, err := n.KV("").Get(ctx, key)
	require.NoError(t, err)
	return string(e.Value)
}

// expect3 lets the first three nodes found, and vote; the others join.
func expect3(i int, cfg *node.Config) {
	cfg.Join = cfg.Join[:3] // founding needs a majority of them
	if cfg.Expect = 3; i > 2 {
		cfg.Expect = 0
	}
}

// Protocol 14, consensus.md 9: four deaths in sequence, each with time to mend between,
// cost neither the quorum nor a write, and nobody has to help.
func TestFourNodesDieOneAfterTheOtherAndTheClusterMendsItself(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for seed := range uint64(testsize.Pick(1, 3)) {
		synctest.Test(t, func(t *testing.T) {
			c := nodetest.New(t, 7, nodetest.Seed(seed+1))
			live := []int{0, 1, 2, 3, 4, 5, 6}
			warm(t, c, 2, live...)
			for death := range 4 {
				at := status(t, c.Node(live[0]))
				victim := at.Voters[(int(seed)+death)%3]
				if death == 1 {
					victim = at.Leader
				}
				i := c.Index(victim)
				live = slices.DeleteFunc(live, func(l int) bool { return l == i })
				c.Crash(i)
				put(t, c.Node(live[0]), fmt.Sprint("k", death), victim)
				until(t, 90*time.Second, victim+" is replaced", func() bool {
					s := status(t, c.Node(live[0]))
					return len(s.Voters) == 3 && !slices.Contains(s.Voters, victim) && len(s.Standbys) == min(2, len(live)-3)
				})
				time.Sleep(15 * time.Second) // the new standby has the log
			}
			for death := range 4 {
				require.NotEmpty(t, get(t, c.Node(live[death%3]), fmt.Sprint("k", death)))
			}
			require.Len(t, status(t, c.Node(live[0])).Voters, 3)
			put(t, c.Node(live[1]), "last", "one")
			sameState(t, c, live...)
		})
	}
}

// remove removes the files of a directory whose names end so.
func remove(t *testing.T, disk *vfs.Mem, dir, suffix string) {
	t.Helper()
	names, err := disk.List(dir)
	require.NoError(t, err)
	for _, name := range names {
		if strings.HasSuffix(name, suffix) {
			require.NoError(t, disk.Remove(dir+"/"+name))
		}
	}
}

// 9.4, protocol 14: a wiped directory comes back under a new raft id, and votes again.
func TestAWipedVoterVotesAgainUnderANewId(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		put(t, c.Node(1), "k", "v")
		for _, i := range []int{0, 1, 2} {
			c.Crash(i)
			if i < 2 {
				c.Wipe(i)
			} else { // its snapshot is left, and says nothing of its votes
				remove(t, c.Disk(i), "/data/consensus/raft", ".wal")
			}
			c.Restart(i)
			name := fmt.Sprint("n", i)
			until(t, time.Minute, name+" votes again", func() bool {
				s := status(t, c.Node(i))
				return slices.Contains(s.Voters, name) && s.Applied > 1 && len(s.Voters) == 3 && len(s.Standbys) == 0
			})
		}
		// Nothing is left of the first three disks, and each of the new ones counts.
		for _, i := range []int{0, 1, 2} {
			c.Crash(i)
			put(t, c.Node((i+1)%3), "more", fmt.Sprint(i))
			require.Equal(t, "v", get(t, c.Node((i+2)%3), "k"))
			c.Restart(i)
		}
		sameState(t, c, 0, 1, 2)
	})
}

// One voter after the other is wiped under a held lock, while another wants it.
func TestLK03_ALockOutlivesAllDisksThatItWasTakenOn(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 4, nodetest.Configure(expect3), nodetest.Configure(func(i int, cfg *node.Config) { cfg.NonVoter = i == 3 }))
		h, err := c.Node(3).Mutex("k").Lock(t.Context())
		require.NoError(t, err)
		for _, i := range []int{0, 1, 2} {
			c.Crash(i)
			c.Wipe(i)
			c.Restart(i)
			until(t, time.Minute, "the wiped one votes", func() bool {
				s := status(t, c.Node(i))
				return slices.Contains(s.Voters, fmt.Sprint("n", i)) && s.Applied > 1 && len(s.Standbys) == 0
			})
			for range 60 {
				_, err := c.Node(i).Mutex("k").TryLock(t.Context())
				require.ErrorIs(t, err, lock.ErrLocked)
				require.NoError(t, h.Context().Err())
				time.Sleep(time.Second)
			}
		}
		require.NoError(t, h.Verify(t.Context()))
		require.NoError(t, h.Unlock(t.Context()))
	})
}

// LS-02: the voters change, the leader among them, and no session notices.
func TestLS02_SessionsOutliveTheReplacementOfVotersAndLeader(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 6, nodetest.Configure(expect3), nodetest.Configure(func(i int, cfg *node.Config) {
			cfg.NonVoter, cfg.ReplaceAfter = i == 5, 5*time.Second
		}))
		warm(t, c, 2, 0, 1, 2, 3, 4)
		var sessions []*session.Session
		const ttl = 5 * time.Second
		for range 100 {
			s, err := c.Node(5).Session(t.Context(), ttl)
			require.NoError(t, err)
			sessions = append(sessions, s)
		}
		left := least(sessions)
		first := status(t, c.Node(5))
		follower := first.Voters[slices.IndexFunc(first.Voters, func(n string) bool { return n != first.Leader })]
		for _, victim := range []string{follower, first.Leader} {
			c.Crash(c.Index(victim))
			until(t, time.Minute, victim+" is replaced", func() bool {
				s := status(t, c.Node(5))
				return len(s.Voters) == 3 && !slices.Contains(s.Voters, victim)
			})
		}
		for _, s := range sessions {
			require.NoError(t, s.Err())
			require.True(t, s.Valid())
		}
		fresh, err := c.Node(5).Session(t.Context(), ttl)
		require.NoError(t, err)
		require.Less(t, time.Until(fresh.Deadline())-left(), ttl/2, "between two renewals that were acknowledged")
	})
}

// least looks at sessions until left is called, which returns how near the end of its
// lease any of them has been.
func least(sessions []*session.Session) (left func() time.Duration) {
	stop, found := make(chan struct{}), make(chan time.Duration)
	go func() {
		near := time.Duration(math.MaxInt64)
		for {
			select {
			case <-stop:
				found <- near
				return
			case <-time.After(20 * time.Millisecond):
			}
			for _, s := range sessions {
				near = min(near, time.Until(s.Deadline()))
			}
		}
	}()
	return func() time.Duration {
		close(stop)
		return <-found
	}
}

// Leave hands the seat to a standby, the leader's too, and a node without one to hand
// it to keeps it.
func TestWhoLeavesHandsItsSeatToAStandby(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 6, nodetest.Configure(expect3), nodetest.Configure(func(i int, cfg *node.Config) { cfg.NonVoter = i == 5 }))
		warm(t, c, 2, 0, 1, 2, 3, 4)
		watch := c.Node(5)
		for left, role := range []string{"leader", "follower", "nobody takes it"} {
			s := status(t, watch)
			name := s.Leader
			if role == "follower" {
				name = s.Voters[slices.IndexFunc(s.Voters, func(n string) bool { return n != s.Leader })]
			}
			began := time.Now()
			require.NoError(t, c.Node(c.Index(name)).Leave(t.Context()), role)
			require.Less(t, time.Since(began), 10*time.Second, role)
			time.Sleep(10 * time.Second) // a node outside the group asks now and then
			s = status(t, watch)
			require.Len(t, s.Voters, 3, role)
			require.Equal(t, left == 2, slices.Contains(s.Voters, name), role)
			put(t, watch, "k", role)
		}
	})
}

// Five voters of which two were taken away cannot lose another one, until the rest wishes for three.
func TestAClusterIsScaledDown(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 5, nodetest.Configure(func(_ int, cfg *node.Config) { cfg.Voters = 5 }))
		for _, i := range []int{3, 4} {
			require.NoError(t, c.Node(i).Leave(t.Context()))
		}
		for i := range 3 {
			c.Crash(i)
			c.Reconfigure(i, func(cfg *node.Config) { cfg.Voters = 3 })
			c.Restart(i)
		}
		until(t, time.Minute, "three voters", func() bool { return len(status(t, c.Node(0)).Voters) == 3 })
		c.Crash(c.Index(status(t, c.Node(0)).Leader))
		put(t, c.Node(slices.IndexFunc([]int{0, 1, 2}, func(i int) bool { return c.Node(i) != nil })), "k", "v")
	})
}

// Protocol 30: where acknowledged means on disks, a node without one gets no seat.
func TestANodeWithoutADirectoryGetsNoSeatBesideDisks(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 4, nodetest.Configure(expect3), nodetest.Configure(func(i int, cfg *node.Config) {
			if i == 3 {
				cfg.Dir, cfg.Expect = "", 0
			}
		}))
		c.Crash(0)
		time.Sleep(2 * time.Minute)
		s := status(t, c.Node(1))
		require.Equal(t, []string{"n0", "n1", "n2"}, slices.Sorted(slices.Values(s.Voters)))
		require.Empty(t, s.Standbys)
		require.Zero(t, status(t, c.Node(3)).Applied)
		put(t, c.Node(3), "k", "v")
	})
}

// In memory a restart is a new node: its old id is gone with the process and its seat
// goes to the new one at once, so that restarts one by one cost nothing (protocol 30).
func TestVotersInMemoryRestartOneByOne(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3, nodetest.Configure(func(_ int, cfg *node.Config) { cfg.Dir = "" }))
		put(t, c.Node(0), "k", "v")
		for round := range 2 {
			for i := range 3 {
				c.Crash(i)
				c.Restart(i)
				until(t, 20*time.Second, "it votes again", func() bool {
					s := status(t, c.Node(i))
					return slices.Contains(s.Voters, fmt.Sprint("n", i)) && s.Applied > 1 && len(s.Standbys) == 0
				})
				require.Equal(t, "v", get(t, c.Node(i), "k"), "round %d", round)
			}
		}
	})
}

// RF-01: removed while it was cut off, a voter comes back, is told, and joins as a
// newcomer without knocking the leader over.
func TestAVoterThatWasRemovedBehindItsBackComesBackAsANewcomer(t *testing.T) {
	testsize.Large(t)
	for _, full := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) { removedBehindItsBack(t, full) })
	}
}

// removedBehindItsBack may fill the disk of the voter until a minute after it is back.
func removedBehindItsBack(t *testing.T, full bool) {
	var log notes
	c := nodetest.New(t, 4, nodetest.Configure(expect3), nodetest.Configure(func(_ int, cfg *node.Config) {
		cfg.Standbys, cfg.Logger = 1, slog.New(slog.NewTextHandler(&log, nil))
	}))
	warm(t, c, 1, 0, 1, 2, 3)
	s := status(t, c.Node(0))
	i := c.Index(s.Voters[slices.IndexFunc(s.Voters, func(n string) bool { return n != s.Leader })])
	c.Isolate(i)
	other := (i + 1) % 4
	until(t, 2*time.Minute, "it is replaced and removed", func() bool {
		s := status(t, c.Node(other))
		return !slices.Contains(s.Voters, fmt.Sprint("n", i)) && len(s.Standbys) == 0
	})
	time.Sleep(time.Minute)
	term := status(t, c.Node(other)).Term
	if full {
		c.Disk(i).Room(c.Disk(i).Used())
	}
	c.Heal()
	time.Sleep(time.Minute)
	c.Disk(i).Room(1 << 40)
	until(t, 2*time.Minute, "it is a standby", func() bool {
		return slices.Contains(status(t, c.Node(other)).Standbys, fmt.Sprint("n", i))
	})
	put(t, c.Node(i), "k", "v")
	require.LessOrEqual(t, status(t, c.Node(other)).Term, term+1, "leader changes after the heal")
	require.NotContains(t, log.String(), "raft id", "that it lost its seat is no fault")
	sameState(t, c, 0, 1, 2, 3)
}

// RF-11, RF-31: an address is an attribute. One voter and one standby move while the
// others run, and stay what they were.
func TestAnAddressChangesAndTheSeatStays(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 4, nodetest.Configure(expect3))
		warm(t, c, 1, 0, 1, 2, 3)
		before := status(t, c.Node(0))
		for _, name := range []string{before.Standbys[0], before.Voters[1]} {
			i := c.Index(name)
			c.Crash(i)
			c.Reconfigure(i, func(cfg *node.Config) { cfg.Listen = fmt.Sprintf("127.0.9.%d:7000", i+1) })
			require.NoError(t, c.Begin(t.Context(), i))
			require.NoError(t, c.Node(i).Ready(t.Context()))
			put(t, c.Node(i), "k", name)
		}
		time.Sleep(time.Minute)
		after := status(t, c.Node(c.Index(before.Voters[0])))
		require.Equal(t, before.Voters, after.Voters)
		require.Equal(t, before.Standbys, after.Standbys)
		sameState(t, c, 0, 1, 2, 3)
	})
}

// Who has left and comes back stands by again, in the same office of the same leader: a
// rolling restart must not use the standbys up.
func TestWhoComesBackFromALeaveTakesASeatAgain(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 5, nodetest.Configure(expect3))
		warm(t, c, 2, 0, 1, 2, 3, 4)
		s := status(t, c.Node(0))
		leader := c.Node(c.Index(s.Leader))
		back := c.Index(s.Voters[slices.IndexFunc(s.Voters, func(n string) bool { return n != s.Leader })])
		require.NoError(t, c.Node(back).Leave(t.Context()))
		c.Restart(back)
		name := c.Node(back).Name()
		until(t, time.Minute, name+" stands by", func() bool { return slices.Contains(status(t, leader).Standbys, name) })
		s = status(t, leader)
		require.Len(t, s.Standbys, 2)
		term := s.Term
		for _, n := range s.Standbys {
			if n != name {
				c.Crash(c.Index(n))
			}
		}
		c.Crash(c.Index(s.Voters[slices.IndexFunc(s.Voters, func(n string) bool { return n != s.Leader })]))
		until(t, 2*time.Minute, name+" votes", func() bool { return slices.Contains(status(t, leader).Voters, name) })
		require.Equal(t, term, status(t, leader).Term, "in the office that it left under")
	})
}
