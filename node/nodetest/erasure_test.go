package nodetest_test

import (
	"bytes"
	"fmt"
	"iter"
	"log/slog"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

const (
	private      = "PRIVATE"
	erasureLimit = 16 * time.Second

	// idleAnswers is how long an idle session may leave its last answers in the cluster.
	idleAnswers = 10 * time.Second
)

// filesWithPrivateData lists the files below dir that have the marker.
func filesWithPrivateData(t *testing.T, disk *vfs.Mem, dir string) (found []string) {
	t.Helper()
	names, err := disk.List(dir)
	require.NoError(t, err)
	for _, name := range names {
		path := filepath.Join(dir, name)
		if info, _ := disk.Stat(path); info.Dir {
			found = append(found, filesWithPrivateData(t, disk, path)...)
		} else if data, _ := vfs.ReadFile(disk, path); bytes.Contains(data, []byte(private)) {
			found = append(found, path)
		}
	}
	return found
}

func limitErasure(t *testing.T, n *node.Node) {
	t.Helper()
	require.NoError(t, n.Admin().SetLimit(t.Context(), node.LimitErasureSeconds, int64(erasureLimit/time.Second)))
}

// writeAndDelete leaves the marker in a deleted task, and in the name and the value of a deleted key.
func writeAndDelete(t *testing.T, n *node.Node) {
	t.Helper()
	q, err := workqueue.Open[string](n, "q", workqueue.Config{})
	require.NoError(t, err)
	require.NoError(t, errorOf(q.Submit(t.Context(), private)))
	require.NoError(t, errorOf(n.KV("users/").Put(t.Context(), private, []byte(private))))
	require.NoError(t, q.Delete(t.Context(), workqueue.DeleteOptions{Force: true}))
	require.NoError(t, errorOf(n.KV("users/").Delete(t.Context(), private)))
}

func erasureOverdueMetric(t *testing.T, n *node.Node) float64 {
	t.Helper()
	all, err := n.Metrics(t.Context())
	require.NoError(t, err)
	return all[slices.IndexFunc(all, func(m node.Metric) bool { return m.Name == "clatter_raft_erasure_overdue" })].Samples[0].Value
}

func TestDeletedDataLeavesTheFilesOfVotersAndStandbys(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 4)
		n := c.Node(0)
		for i := 0; len(status(t, n).Standbys) == 0; i++ {
			require.Less(t, i, 60)
			time.Sleep(time.Second)
		}
		limitErasure(t, n)
		require.NoError(t, errorOf(n.KV("users/").Put(t.Context(), "kept", []byte("value"))))
		writeAndDelete(t, n)
		time.Sleep(2 * time.Second)
		for i := range 4 {
			require.NotEmpty(t, filesWithPrivateData(t, c.Disk(i), "/data"))
		}

		time.Sleep(erasureLimit + idleAnswers)
		for i := range 4 {
			require.Empty(t, filesWithPrivateData(t, c.Disk(i), "/data"))
			require.Empty(t, status(t, c.Node(i)).ErasureOverdue)
		}
		c.Crash(0, 1, 2, 3)
		c.Restart(0, 1, 2, 3)
		kept, err := c.Node(0).KV("users/").Get(t.Context(), "kept")
		require.NoError(t, err)
		require.Equal(t, "value", string(kept.Value))
	})
}

func TestOverdueErasureShowsEverywhereAndTheNodeKeepsServing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log notes
		c := nodetest.New(t, 1, nodetest.Configure(func(_ int, c *node.Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) }))
		n, disk := c.Node(0), c.Disk(0)
		limitErasure(t, n)
		writeAndDelete(t, n)
		disk.Room(0)
		for range 2 * erasureLimit / time.Second {
			time.Sleep(time.Second)
			require.NoError(t, errorOf(n.KV("").Put(t.Context(), "k", []byte("written on a full disk"))))
			require.NoError(t, n.Ready(t.Context()))
		}

		require.NotEmpty(t, filesWithPrivateData(t, disk, "/data"))
		require.Contains(t, log.String(), "deleted data stays in this node's files")
		require.Contains(t, diagnosed(t, n), "warning erasure: The files of")
		require.EqualValues(t, 1, erasureOverdueMetric(t, n))

		disk.Room(1 << 30)
		time.Sleep(5 * time.Second)
		require.Empty(t, filesWithPrivateData(t, disk, "/data"))
		require.Contains(t, log.String(), "no longer overdue")
		require.NotContains(t, diagnosed(t, n), "erasure")
		require.Zero(t, erasureOverdueMetric(t, n))
	})
}

func TestAnOldLogThatMayBeTheLastCopyIsKeptAndReported(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		n := c.Node(0)
		limitErasure(t, n)
		writeAndDelete(t, n)
		c.Crash(2)
		time.Sleep(10 * time.Second)
		require.NoError(t, n.Admin().Remove(t.Context(), "n2"))
		c.Reconfigure(2, func(cfg *node.Config) { cfg.NonVoter, cfg.Expect = true, 0 })
		c.Restart(2)
		time.Sleep(3 * erasureLimit)

		require.Zero(t, status(t, n).Tolerates)
		require.Empty(t, filesWithPrivateData(t, c.Disk(0), "/data"))
		require.NotEmpty(t, filesWithPrivateData(t, c.Disk(2), "/data"))
		require.Contains(t, diagnosed(t, n), "earlier Raft ID")
		require.EqualValues(t, 1, erasureOverdueMetric(t, c.Node(2)))
	})
}

func TestAnIdleElectionObserverSurvivesErasureAndALeaderChange(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 4, nodetest.Configure(func(i int, cfg *node.Config) { cfg.ClientOnly = i == 3 }))
		limitErasure(t, c.Node(3))
		first, err := c.Node(3).Election("boss").Campaign(t.Context(), []byte("first"))
		require.NoError(t, err)
		next, stop := iter.Pull2(c.Node(3).Election("boss").Observe(t.Context()))
		defer stop()
		values := make(chan string, 10)
		go func() {
			for range 2 {
				leader, err, _ := next()
				values <- fmt.Sprint(string(leader.Value), " ", err)
			}
		}()
		require.Equal(t, "first <nil>", <-values)

		time.Sleep(2 * erasureLimit)
		c.Crash(c.Index(c.WaitLeader(t.Context())))
		require.NoError(t, first.Announce(t.Context(), []byte("second")))
		require.Equal(t, "second <nil>", <-values)
	})
}

func TestErasureRefusesAShortLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		require.ErrorIs(t, nodetest.Single(t).Admin().SetLimit(t.Context(), node.LimitErasureSeconds, 9), consensus.ErrInvalid)
	})
}
