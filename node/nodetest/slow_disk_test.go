package nodetest_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
)

func slowSyncs(disk *vfs.Mem, d time.Duration) {
	disk.Fault(func(op vfs.Op) error {
		if op.Kind == vfs.OpSync {
			time.Sleep(d)
		}
		return nil
	})
}

func TestReadsDoNotWaitForTheSlowDiskOfAFollower(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newLoadedCluster(t, 3)
		s, err := c.Node(0).Status(t.Context())
		require.NoError(t, err)
		follower := 0
		if s.Leader == c.Node(0).Name() {
			follower = 1
		}
		slowSyncs(c.Disk(follower), 450*time.Millisecond)
		defer c.Disk(follower).Fault(nil)
		var took time.Duration
		for range 10 {
			rev, err := c.Node(2).KV("").Put(t.Context(), "k", nil)
			require.NoError(t, err)
			began := time.Now()
			e, err := c.Node(follower).KV("").Get(t.Context(), "k")
			took = time.Since(began)
			require.NoError(t, err)
			require.Equal(t, rev, e.Rev)
		}
		require.Less(t, took, 100*time.Millisecond, "in fake time")
	})
}

func TestASlowDiskShowsEverywhereAndCostsNoLock(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newLoadedCluster(t, 1)
		h, err := c.Node(1).Mutex("m").Lock(t.Context())
		require.NoError(t, err)
		slowSyncs(c.Disk(0), 2*time.Second)
		time.Sleep(20 * time.Second)
		_, page := served(t, c.Node(0), "/metrics")
		require.Contains(t, page, "\nclatter_raft_fsync_seconds 2\n")
		require.Contains(t, diagnosed(t, c.Node(1)), "warning slow_disk: The disk of n0 takes 2s")
		require.Equal(t, 1, strings.Count(c.logs[0].String(), "the disk is slow"))

		c.Disk(0).Fault(nil)
		time.Sleep(10 * time.Second)
		require.NotContains(t, diagnosed(t, c.Node(1)), "slow_disk")
		require.True(t, h.Valid())
	})
}

func TestABusyLeaderHandsOverOnlyToAVoterWhoseDiskIsNoWorse(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	const ms = time.Millisecond
	for name, tc := range map[string]struct {
		delay, idleSync, otherSyncs time.Duration
		handsOver                   bool
	}{
		"a slow disk":                     {80 * ms, 1800 * ms, 0, false},
		"a slow disk, a very busy leader": {500 * ms, 1800 * ms, 0, false},
		"a disk that beats the delay":     {500 * ms, 210 * ms, 0, true},
		"a healthy disk":                  {80 * ms, 20 * ms, 0, true},
		"equally slow disks":              {80 * ms, 300 * ms, 300 * ms, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newLoadedCluster(t, 3)
				leader := c.Index(c.WaitLeader(t.Context()))
				idle, other := (leader+1)%3, (leader+2)%3
				h, err := c.Node(3).Mutex("m").Lock(t.Context())
				require.NoError(t, err)
				slowSyncs(c.Disk(idle), tc.idleSync)
				slowSyncs(c.Disk(leader), tc.otherSyncs)
				slowSyncs(c.Disk(other), tc.otherSyncs)
				time.Sleep(6 * time.Second)
				c.loads[leader].Set(tc.delay)
				c.loads[other].Set(tc.delay)
				time.Sleep(20 * time.Second)
				require.Equal(t, tc.handsOver, strings.Contains(c.logs[leader].String(), "short of CPU, which slows"))
				require.Equal(t, tc.handsOver, c.Index(c.WaitLeader(t.Context())) == idle)
				require.True(t, h.Valid())
			})
		})
	}
}

// A leader with a slow disk would hand the leadership back, and each change stalls the writes.
func TestABusyLeaderStaysWhenAllOtherDisksAreSlow(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newLoadedCluster(t, 3)
		leader := c.Index(c.WaitLeader(t.Context()))
		h, err := c.Node(3).Mutex("m").Lock(t.Context())
		require.NoError(t, err)
		slowSyncs(c.Disk((leader+1)%3), 400*time.Millisecond)
		slowSyncs(c.Disk((leader+2)%3), 400*time.Millisecond)
		for range 15 {
			put(t, c.Node(3), "k", "v")
		}
		c.loads[leader].Set(150 * time.Millisecond)
		for range 20 {
			put(t, c.Node(3), "k", "v")
			require.Equal(t, leader, c.Index(c.WaitLeader(t.Context())))
		}
		require.True(t, h.Valid())
	})
}
