package scale

import (
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node"
)

const (
	snapshotSaved     = "consensus: a snapshot is on disk"
	snapshotInstalled = "consensus: this voter caught up by a snapshot"
)

// withState runs a benchmark on a cluster full of keys, and on one full of tasks.
func withState(b *testing.B, run func(b *testing.B, c *cluster)) {
	for _, state := range []struct {
		name string
		fill func(*cluster)
	}{
		{"keys", func(c *cluster) { c.fillKeys(*size) }},
		{"tasks", func(c *cluster) { c.fillTasks("q", *size) }},
	} {
		b.Run(state.name, func(b *testing.B) {
			c := startCluster(b)
			state.fill(c)
			b.ReportMetric(mib(liveHeap())/voters, "MiB/voter")
			run(b, c)
		})
	}
}

// writeUntilSnapshots overwrites a few keys, one transaction at a time, until each voter has saved a snapshot.
func (c *cluster) writeUntilSnapshots() {
	at, value := c.at(c.leader()), make([]byte, *valueSize)
	for want := c.log.count(snapshotSaved) + voters + 1; c.log.count(snapshotSaved) < want; {
		c.forKeys(at, batch, func(tx *kv.Tx, key string) { tx.Put(key, value) })
	}
}

// BenchmarkSnapshot writes until the voters have saved snapshots. The heap that it reports includes the
// garbage of those writes; BenchmarkView in internal/machine measures that of a snapshot alone.
func BenchmarkSnapshot(b *testing.B) {
	withState(b, func(b *testing.B, c *cluster) { c.witness(c.writeUntilSnapshots).report(b, "snapshot") })
}

// BenchmarkBackup takes a backup at the leader, and one at a node without a replica.
func BenchmarkBackup(b *testing.B) {
	withState(b, func(b *testing.B, c *cluster) {
		for what, n := range map[string]*node.Node{"leader": c.at(c.leader()), "client": c.join(true)} {
			c.witness(func() { require.NoError(b, n.Admin().Snapshot(c.ctx, io.Discard)) }).report(b, what)
		}
	})
}

// BenchmarkRestore restores a backup. The final swap is part of the time, but not of the lock calls.
func BenchmarkRestore(b *testing.B) {
	withState(b, func(b *testing.B, c *cluster) {
		admin := c.at(c.leader()).Admin()
		file, err := os.Create(filepath.Join(c.dir, "backup"))
		require.NoError(b, err)
		defer func() { require.NoError(b, file.Close()) }()
		require.NoError(b, admin.Snapshot(c.ctx, file))
		require.NoError(b, file.Sync())
		c.witnessUntil(func() { require.NoError(b, admin.Restore(c.ctx, io.NewSectionReader(file, 0, 1<<62))) }, true).report(b, "restore")
	})
}

func BenchmarkRestart(b *testing.B) { withState(b, restartFollower) }

// restartFollower waits until the follower is ready and has applied all that it had before.
func restartFollower(b *testing.B, c *cluster) {
	i := (c.leader() + 2) % voters
	before, err := c.nodes[i].Status(c.ctx)
	require.NoError(b, err)
	c.witness(func() {
		require.NoError(b, c.stop(i))
		from := time.Now()
		require.NoError(b, c.start(i))
		require.Eventually(b, func() bool {
			status, err := c.nodes[i].Status(c.ctx)
			return err == nil && status.Applied >= before.Applied
		}, time.Minute, 5*time.Millisecond)
		b.ReportMetric(time.Since(from).Seconds(), "ready-s")
	}).report(b, "restart")
}

// BenchmarkManyKeys fills one cluster for a restart, a snapshot and the deletion of all keys.
func BenchmarkManyKeys(b *testing.B) {
	c := startCluster(b)
	c.fillKeys(*size)
	b.ReportMetric(mib(liveHeap())/voters, "MiB/voter")
	restartFollower(b, c) // right after a snapshot, it would have no log to replay
	c.witness(c.writeUntilSnapshots).report(b, "snapshot")
	at := c.at(c.leader())
	c.witness(func() { c.forKeys(at, *size, func(tx *kv.Tx, key string) { tx.Delete(key) }) }).report(b, "delete")
}

// BenchmarkInstall adds a standby, which is sent a snapshot.
func BenchmarkInstall(b *testing.B) {
	withState(b, func(b *testing.B, c *cluster) {
		for range 2 { // so that the leader has dropped the start of its log
			c.writeUntilSnapshots()
		}
		c.witness(func() {
			c.join(false)
			require.Eventually(b, func() bool { return c.log.count(snapshotInstalled) > 0 }, time.Minute, 10*time.Millisecond)
		}).report(b, "install")
	})
}
