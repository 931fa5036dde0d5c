package nodetest_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/test/kit/aged"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/version"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestAnAgedClusterRestartsGrowsAndIsRestoredAndRecovered(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for v := version.First; v <= version.Newest; v++ {
		t.Run(fmt.Sprint("v", v), func(t *testing.T) {
			state, want := agedState(t, v)
			synctest.Test(t, func(t *testing.T) { runAgedCluster(t, v, state, want) })
		})
	}
}

// agedState returns the encoded state of a version and its contents. It prefers what a release wrote.
func agedState(t *testing.T, v int) ([]byte, aged.Contents) {
	var m *machine.Machine
	state, err := aged.Recorded(v)
	if err == nil {
		m, err = machine.Load(bytes.NewReader(state), int64(len(state)))
	} else if m, err = aged.Build(v); err == nil {
		state = m.Encode()
	}
	require.NoError(t, err)
	want, err := aged.Read(m)
	require.NoError(t, err)
	return state, want
}

func runAgedCluster(t *testing.T, v int, state []byte, want aged.Contents) {
	time.Sleep(time.Until(aged.Written))
	t.Cleanup(func() { time.Sleep(time.Minute) }) // for the timers of closed nodes: nodetest takes this year for real time

	c := startAlone(t, v)
	c.Crash(0)
	planted := plantSnapshot(t, c.Disk(0), state)
	startAtLevel(t, c, 0, version.Newest)
	live := max(v, version.Oldest)
	features := useLayeredFeatures(t, c.Node(0))

	// The node writes a snapshot of its own once its log has grown enough.
	for i := 0; snapshotIndex(t, c.Disk(0)) == planted; i++ {
		require.Less(t, i, 200, "the node takes no snapshot")
		_, err := c.Node(0).KV("").Put(limited(t), "ballast", make([]byte, 1<<20))
		require.NoError(t, err)
		time.Sleep(100 * time.Millisecond)
	}
	c.Crash(0)
	startAtLevel(t, c, 0, version.Newest)
	require.NoError(t, want.Live.In(agedContents(t, c.Node(0), live).Live), "after a restart")
	features.check(t, c.Node(0))

	// The log starts after the planted snapshot, so the new node cannot get the state from it.
	startAtLevel(t, c, 1, version.Newest)
	awaitSameReplicas(t, c.Node(0), c.Node(1))
	require.Greater(t, snapshotIndex(t, c.Disk(1)), planted)
	var backup bytes.Buffer
	require.NoError(t, c.Node(1).Admin().Snapshot(limited(t), &backup))
	require.NoError(t, want.Live.In(backupContents(t, backup.Bytes(), live).Live), "on the new node")
	features.check(t, c.Node(1))

	c.Crash(0, 1)
	var salvaged bytes.Buffer
	_, err := recovered(t, c.Disk(1), "/data", &salvaged)
	require.NoError(t, err)
	require.NoError(t, want.Live.In(backupContents(t, salvaged.Bytes(), live).Live), "in the result of Recover")

	if v < version.Third { // a backup of its own version lacks the buckets, which the expectation relies on
		want.Durable = maps.Clone(want.Durable)
		for name := range want.Durable {
			if strings.HasPrefix(name, "limiter ") {
				want.Durable[name] = want.Live[name]
			}
		}
	}
	restore := func(what string, file *bytes.Buffer, into int) {
		next := startAlone(t, into)
		require.NoError(t, next.Node(0).Admin().Restore(limited(t), file), what)
		require.NoError(t, want.Durable.In(agedContents(t, next.Node(0), into).Live), what)
		features.check(t, next.Node(0))
		features.finish(t, next.Node(0))
		next.Crash(0)
	}
	restore("the restored backup", &backup, live)
	restore("the restored result of Recover", &salvaged, version.Newest)
}

// startAlone bootstraps a cluster of the given version on n0. Its n1 is not started.
func startAlone(t *testing.T, v int) *nodetest.Cluster {
	c := nodetest.Empty(t, 2, nodetest.Retain(0, 1<<20, 0, 0), nodetest.Configure(func(i int, c *node.Config) {
		c.Join, c.Expect = c.Join[:1], 1-i
	}))
	startAtLevel(t, c, 0, v)
	return c
}

func startAtLevel(t *testing.T, c *nodetest.Cluster, i, level int) {
	t.Helper()
	require.NoError(t, c.BeginAt(t.Context(), i, level))
	require.NoError(t, c.Node(i).Ready(limited(t)))
}

func awaitSameReplicas(t *testing.T, a, b *node.Node) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		first, err := a.Status(ctx)
		require.NoError(t, err)
		second, err := b.Status(ctx)
		require.NoError(t, err)
		if require.NoError(t, second.Err); first.Applied == second.Applied {
			require.Equal(t, first.Hash, second.Hash)
			return
		}
	}
	t.Fatalf("%s does not catch up", b.Name())
}

// agedContents returns the contents of a node's replica, which must be of version v.
func agedContents(t *testing.T, n *node.Node, v int) aged.Contents {
	var backup bytes.Buffer
	require.NoError(t, n.Admin().Snapshot(limited(t), &backup))
	return backupContents(t, backup.Bytes(), v)
}

func backupContents(t *testing.T, backup []byte, v int) aged.Contents {
	_, state, _ := bytes.Cut(backup[:len(backup)-sha256.Size], []byte("\n"))
	m, err := machine.Load(bytes.NewReader(state), int64(len(state)))
	require.NoError(t, err)
	require.Equal(t, v, m.Version())
	contents, err := aged.Read(m)
	require.NoError(t, err)
	return contents
}
