package voter_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/enginetest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
)

const slowestSync = 2 * time.Second

func setSyncTime(disk *vfs.Mem, d time.Duration) {
	disk.Fault(func(op vfs.Op) error {
		if op.Kind == vfs.OpSync || op.Kind == vfs.OpSyncDir {
			time.Sleep(d)
		}
		return nil
	})
}

func stopWithFastDisks(c *enginetest.Cluster) {
	for _, n := range c.Nodes {
		n.FS.Fault(nil)
	}
	time.Sleep(slowestSync)
	c.Stop()
}

func lanPace(_ int, cfg *config.Config) { cfg.Pace = config.LAN }

func writeFor(t *testing.T, n *enginetest.Node, d time.Duration) {
	t.Helper()
	ctx, cancel := enginetest.Within(d + 20*time.Second)
	defer cancel()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		require.NoError(t, n.Put(ctx, "k", "v"))
	}
}

// longestWrite returns the fake time of the slowest among a few writes through each node.
func longestWrite(t *testing.T, c *enginetest.Cluster) (longest time.Duration) {
	t.Helper()
	ctx, cancel := enginetest.Within(time.Minute)
	defer cancel()
	for _, n := range c.Nodes {
		require.NoError(t, n.Put(ctx, "k", "v")) // the first may open a session
		for range 5 {
			time.Sleep(50 * time.Millisecond)
			began := time.Now()
			require.NoError(t, n.Put(ctx, "k", "v"))
			longest = max(longest, time.Since(began))
		}
	}
	return longest
}

func TestEquallySlowDisksKeepTheirLeader(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	for _, voters := range []int{1, 3} {
		t.Run(fmt.Sprint(voters), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := enginetest.New(t, voters, lanPace)
				defer stopWithFastDisks(c)
				lead := c.Leader()
				writeFor(t, lead, time.Second)
				term := lead.Engine.Status().Term
				for _, n := range c.Nodes {
					setSyncTime(n.FS, slowestSync)
				}
				writeFor(t, lead, 12*time.Second)
				require.Equal(t, term, lead.Engine.Status().Term)
				require.Equal(t, slowestSync, lead.Replica().SyncTime())
			})
		})
	}
}

func TestALeaderWithASlowerDiskHandsOverOnce(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 3, lanPace)
		defer stopWithFastDisks(c)
		for _, n := range c.Nodes {
			setSyncTime(n.FS, 2*time.Millisecond)
		}
		lead := c.Leader()
		writeFor(t, lead, time.Second)
		healthy, term := longestWrite(t, c), lead.Engine.Status().Term
		setSyncTime(lead.FS, 400*time.Millisecond)
		writeFor(t, lead, 10*time.Second)
		require.NotSame(t, lead, c.Leader())
		require.Equal(t, term+1, lead.Engine.Status().Term)
		afterwards := longestWrite(t, c)
		t.Logf("the longest write took %v with healthy disks, and %v after 10 s", healthy, afterwards)
		require.LessOrEqual(t, afterwards, 2*healthy)
	})
}

func TestAClusterBootstrapsOnSlowDisks(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 3, lanPace, func(_ int, cfg *config.Config) { setSyncTime(cfg.FS.(*vfs.Mem), slowestSync) })
		defer stopWithFastDisks(c)
		ctx, cancel := enginetest.Within(10 * time.Minute)
		defer cancel()
		require.NoError(t, c.Nodes[0].Put(ctx, "k", "v"))
	})
}
