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
