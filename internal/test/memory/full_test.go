//go:build procedures && linux

package memory

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
)

func TestAFullStateKillsNoVoterWithDirectories(t *testing.T) { testFullStates(t, statefulSet, true) }

func TestAFullStateKillsNoVoterWithoutDisks(t *testing.T) { testFullStates(t, deployment, false) }

func testFullStates(t *testing.T, manifest string, durable bool) {
	for _, load := range []struct {
		name string
		kind kind
		size int
	}{
		{"tasks-100B", tasks, 100},
		{"tasks-4kB", tasks, 4000},
		{"tasks-500kB", tasks, 500_000},
		{"keys-100B", keys, 100},
		{"keys-4kB", keys, 4000},
	} {
		t.Run(load.name, func(t *testing.T) {
			testFullState(t, startCluster(t, sizesOf(t, manifest), durable), load.kind, load.size)
		})
	}
}

func testFullState(t *testing.T, c *cluster, k kind, size int) {
	var accepted []identity
	c.whileLocking(func() {
		var err error
		accepted, err = k.fill(c.ctx, c, size)
		require.ErrorIs(t, err, k.refusal)
		require.ErrorContains(t, err, "memory_bytes")
		full := time.Now()
		c.awaitBackups("a backup of the full state", func(s node.BackupStatus) bool {
			return s.Newest != "" && s.Age < time.Since(full)
		})
	})

	if c.durable {
		c.crash()
	} else {
		c.stop() // without disks, only an orderly stop promises to keep every write
	}
	c.logPeaks("filled and stopped")
	c.start()

	c.whileLocking(func() {
		c.awaitVerified(len(accepted) * size)
		c.awaitLock()
		c.logPeaks("restarted")

		// The next leader verifies its first backup, and also sends its state to the empty node.
		leader := c.awaitHealthy()
		leader.Kill()
		c.awaitLock()
		require.NoError(t, os.RemoveAll(leader.dir))
		leader.start()
		c.awaitHealthy()
		c.awaitVerified(len(accepted) * size)
		c.awaitLock()
		c.logPeaks("replaced the leader")

		k.requireDrained(c, accepted)
		require.NoError(t, k.write(c.ctx, c, randomBatch(size)), "after the drain")
	})
	c.awaitHealthy()
	c.logPeaks("drained")
	t.Logf("peak: %d MiB of %d, with %d payloads", c.peak, c.sizes.container, len(accepted))
}

// stop closes the client and has all pods leave at once.
func (c *cluster) stop() {
	require.NoError(c.t, c.client.Close())
	for _, p := range c.pods {
		require.NoError(c.t, p.Signal(syscall.SIGTERM))
	}
	for _, p := range c.pods {
		require.NoError(c.t, p.Wait())
	}
}

// awaitVerified waits until a running pod has verified a backup of at least so many bytes.
func (c *cluster) awaitVerified(size int) {
	c.awaitBackups("the verification of a full backup", func(s node.BackupStatus) bool {
		file, err := os.Stat(filepath.Join(c.store, s.Verified))
		return s.Verified != "" && err == nil && file.Size() >= int64(size)
	})
}

// Every replica holds the old state and the backup at once.
func TestAFullStateIsRestoredIntoAFullCluster(t *testing.T) {
	for manifest, durable := range map[string]bool{statefulSet: true, deployment: false} {
		for _, size := range []int{100, 4000} {
			t.Run(fmt.Sprint(filepath.Base(manifest), "-", size), func(t *testing.T) {
				c := startCluster(t, sizesOf(t, manifest), durable)
				accepted, err := tasks.fill(c.ctx, c, size)
				require.ErrorIs(t, err, tasks.refusal)

				var backup bytes.Buffer
				require.NoError(t, c.client.Admin().Snapshot(c.ctx, &backup))
				require.NoError(t, c.client.Admin().Restore(c.ctx, &backup))
				c.logPeaks("restored")
				tasks.requireDrained(c, accepted)
				c.logPeaks("drained")
			})
		}
	}
}
