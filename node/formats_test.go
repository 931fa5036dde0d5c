package node_test

import (
	"archive/zip"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/counter"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/internal/version"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// golden is the directory of one released format; see testdata/formats/README.md.
type golden struct {
	dir     string
	version int
}

func eachFormat(t *testing.T, test func(*testing.T, golden)) {
	dirs, err := filepath.Glob("testdata/formats/v*")
	require.NoError(t, err)
	require.NotEmpty(t, dirs)
	for _, dir := range dirs {
		version, err := strconv.Atoi(filepath.Base(dir)[1:])
		require.NoError(t, err)
		t.Run(filepath.Base(dir), func(t *testing.T) { test(t, golden{dir, version}) })
	}
}

func (g golden) read(t *testing.T, name string) []byte {
	b, err := os.ReadFile(filepath.Join(g.dir, name))
	require.NoError(t, err)
	return b
}

func (g golden) unpack(t *testing.T, name string) string {
	b := g.read(t, name+".zip")
	archive, err := zip.NewReader(bytes.NewReader(b), int64(len(b)))
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, archive))
	return dir
}

func startOnDir(t *testing.T, dir string) *node.Node {
	n, err := node.Start(t.Context(), node.Config{Dir: dir, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, n.Close()) })
	require.NoError(t, n.Ready(t.Context()))
	return n
}

func clusterVersion(t *testing.T, n *node.Node) int {
	s, err := n.Status(t.Context())
	require.NoError(t, err)
	return s.ClusterVersion
}

// The state includes the hash of every answer and event, so equal bytes show that this build
// applies a released log by the released rules, and encodes the result in the released format.
func TestAReleasedLogReplaysToTheSameBytes(t *testing.T) {
	state := func(backup []byte) []byte {
		return backup[bytes.IndexByte(backup, '\n')+1 : len(backup)-sha256.Size]
	}
	eachFormat(t, func(t *testing.T, g golden) {
		for _, name := range []string{"log", "snapshot"} {
			var backup bytes.Buffer
			_, err := node.Recover(t.Context(), g.unpack(t, name), &backup)
			require.NoError(t, err)
			require.Equal(t, state(g.read(t, name+".recovered")), state(backup.Bytes()), name)
		}
	})
}

func TestAReleasedDirectoryOpensAndUpgrades(t *testing.T) {
	eachFormat(t, func(t *testing.T, g golden) {
		for _, name := range []string{"log", "snapshot"} {
			dir := g.unpack(t, name)
			n := startOnDir(t, dir)
			require.Equal(t, g.version, clusterVersion(t, n))
			requireGoldenData(t, n)

			require.NoError(t, n.Admin().Finalize(t.Context()))
			require.NoError(t, n.Close())
			n = startOnDir(t, dir)
			require.Equal(t, version.Newest, clusterVersion(t, n))
			requireGoldenData(t, n)
			info, err := n.Mutex("held").Info(t.Context())
			require.NoError(t, err)
			require.Len(t, info.Holders, 1)
			require.Equal(t, "batch job", info.Holders[0].Label)
			require.EqualValues(t, 4, useGoldenData(t, n))
		}
	})
}

func TestAReleasedBackupRestores(t *testing.T) {
	eachFormat(t, func(t *testing.T, g golden) {
		for _, name := range []string{"backup", "log.recovered", "snapshot.recovered"} {
			n := startOnDir(t, "")
			require.NoError(t, n.Admin().Restore(t.Context(), bytes.NewReader(g.read(t, name))))
			requireGoldenData(t, n)
			require.Greater(t, useGoldenData(t, n), lock.Token(3))
		}
	})
}

// requireGoldenData checks the stored data without changing it.
func requireGoldenData(t *testing.T, n *node.Node) {
	ctx := t.Context()
	values := map[string]string{}
	for e, err := range n.KV("golden/").Scan(ctx, "") {
		require.NoError(t, err)
		values[e.Key] = string(e.Value)
	}
	require.Equal(t, map[string]string{"plain": "second", "with ttl": "größe", "list/00000000000000000001": "\x00\xff"}, values)

	visits, err := n.Counter("visits").Get(ctx)
	require.NoError(t, err)
	require.EqualValues(t, 42, visits)
	visits, err = n.Counter("visits").Add(ctx, 40, counter.OnceKey("first visits"))
	require.NoError(t, err)
	require.EqualValues(t, 40, visits, "the stored answer")

	require.ErrorIs(t, n.Fence().Admit(ctx, "printer", 40), lock.ErrStaleToken)
	receipt, _, err := once.Do(ctx, n, "charge", func(context.Context, lock.Token) (string, error) { return "", errors.New("ran again") })
	require.NoError(t, err)
	require.Equal(t, "receipt 17", receipt)

	q, err := workqueue.Open[string](n, "jobs", workqueue.Config{})
	require.NoError(t, err)
	stats, err := q.Stats(ctx)
	require.NoError(t, err)
	require.Equal(t, []int{2, 1, 1, 1, 1}, []int{stats.Ready, stats.Scheduled, stats.Retry, stats.Dead, stats.Done})
	_, err = q.Submit(ctx, "twin", workqueue.Unique("only one", 0))
	require.ErrorIs(t, err, workqueue.ErrDuplicate)
}

// useGoldenData continues the stored work, and returns the next token of the lock "free".
func useGoldenData(t *testing.T, n *node.Node) lock.Token {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	require.NoError(t, n.Latch("ready", 2).CountDown(ctx))
	require.NoError(t, n.Latch("ready", 2).Wait(ctx))
	q, err := workqueue.Open[string](n, "jobs", workqueue.Config{})
	require.NoError(t, err)
	for _, want := range []string{"urgent", "ordinary"} {
		task, err := q.Reserve(ctx, time.Minute)
		require.NoError(t, err)
		require.Equal(t, want, task.Payload)
		require.NoError(t, task.Ack(ctx))
	}
	hold, err := n.Mutex("free").TryLock(ctx)
	require.NoError(t, err)
	return hold.Token()
}
