package replica_test

import (
	"archive/zip"
	"bytes"
	"context"
	"crypto/ed25519"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/replica"
	"github.com/clatter-go/clatter/consensus/counter"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/netns"
)

// goldenCharter is the charter of the golden directories. Its addresses are stored in them, so the
// tests run in a network namespace of their own.
func goldenCharter(version uint64) bft.Charter {
	public := func(i int) ed25519.PublicKey { return key(i).Public().(ed25519.PublicKey) }
	c := bft.Charter{Name: "golden", Version: version, Members: []bft.Member{{Name: "alice", Key: public(9), Write: []string{"alice/"}}}}
	for i := 1; i <= 4; i++ {
		c.Replicas = append(c.Replicas, bft.Replica{
			Name: fmt.Sprint("r", i), Key: public(i), Addr: fmt.Sprint("127.0.0.1:", 7400+i), PeerAddr: fmt.Sprint("127.0.0.1:", 7500+i),
		})
	}
	return c
}

// goldenCluster is four replicas in subdirectories of one directory, and a client.
type goldenCluster struct {
	*bft.Client
	t        *testing.T
	ctx      context.Context
	replicas []*replica.Replica
}

func startGolden(t *testing.T, dir string, create bool) *goldenCluster {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	g, log := &goldenCluster{t: t, ctx: ctx}, slog.New(slog.DiscardHandler)
	t.Cleanup(g.stopReplicas)
	for i := 1; i <= 4; i++ {
		r, err := replica.Start(ctx, replica.Config{Charter: goldenCharter(1), Key: key(i), Dir: filepath.Join(dir, fmt.Sprint("r", i)), New: create, Logger: log})
		require.NoError(t, err)
		g.replicas = append(g.replicas, r)
	}
	var err error
	g.Client, err = bft.Dial(ctx, goldenCharter(1), key(9), bft.WithLogger(log), bft.WithSessionTTL(time.Minute))
	require.NoError(t, err)
	t.Cleanup(func() { _ = g.Close() }) // it fails if the replicas have stopped
	return g
}

func (g *goldenCluster) stopReplicas() {
	for _, r := range g.replicas {
		require.NoError(g.t, r.Close())
	}
}

// fill stores some of everything under a prefix. A refusal is part of it, because replicas must
// agree on those too.
func (g *goldenCluster) fill(prefix string) {
	t, ctx, keys := g.t, g.ctx, g.KV(prefix)
	for _, value := range []string{"first", "größe"} {
		_, err := keys.Put(ctx, "key", []byte(value), kv.TTL(24*time.Hour))
		require.NoError(t, err)
	}
	_, err := keys.Put(ctx, "key", nil, kv.IfAbsent())
	require.ErrorIs(t, err, kv.ErrConflict)
	_, err = g.KV("bob/").Put(ctx, "key", nil)
	require.ErrorIs(t, err, bft.ErrDenied)
	_, err = g.Counter(prefix+"counter").Add(ctx, 42, counter.OnceKey(prefix+"add"))
	require.NoError(t, err)
	require.NoError(t, g.Mutex(prefix+"free").Do(ctx, func(context.Context, *lock.Hold) error { return nil }))
	_, err = g.Mutex(prefix+"held").Lock(ctx, lock.WithOwner("batch job"))
	require.NoError(t, err)
	_, err = g.Election(prefix+"election").Campaign(ctx, []byte("address"))
	require.NoError(t, err)
}

// use checks what fill has stored, and goes on with it.
func (g *goldenCluster) use(prefix string) {
	t, ctx := g.t, g.ctx
	_, err := g.Mutex(prefix + "held").TryLock(ctx)
	require.ErrorIs(t, err, lock.ErrLocked)
	leader, err := g.Election(prefix + "election").Leader(ctx)
	require.NoError(t, err)
	require.Equal(t, "address", string(leader.Value))
	entry, err := g.KV(prefix).Get(ctx, "key")
	require.NoError(t, err)
	require.Equal(t, "größe", string(entry.Value))
	sum, err := g.Counter(prefix+"counter").Add(ctx, 42, counter.OnceKey(prefix+"add"))
	require.NoError(t, err)
	require.EqualValues(t, 42, sum, "the stored answer")
	hold, err := g.Mutex(prefix + "free").TryLock(ctx)
	require.NoError(t, err)
	require.EqualValues(t, 2, hold.Token())
}

func TestWriteGoldenDirectories(t *testing.T) {
	out := os.Getenv("CLATTER_GOLDEN")
	if out == "" {
		t.Skip("set CLATTER_GOLDEN to the file to write; see testdata/formats/README.md")
	}
	netns.Run(t, func(t *testing.T) {
		dir := t.TempDir()
		g := startGolden(t, dir, true)
		g.fill("alice/before/")
		// An amendment makes a checkpoint, and the blocks after it carry the hash of that state.
		first, second := goldenCharter(1), goldenCharter(2)
		require.NoError(t, g.Amend(g.ctx, second, first.Approve(second, key(1)), first.Approve(second, key(2)), first.Approve(second, key(3))))
		g.fill("alice/after/")
		g.stopReplicas() // before the client, so that its sessions stay open

		var archive bytes.Buffer
		w := zip.NewWriter(&archive)
		require.NoError(t, w.AddFS(os.DirFS(dir)))
		require.NoError(t, w.Close())
		require.NoError(t, os.WriteFile(out, archive.Bytes(), 0o600))
	})
}

// Two replicas start from their checkpoints. The other two have none, so they must execute every
// block again and reach the recorded hash. No call succeeds unless three agree.
func TestReleasedDirectoriesOpenAndReplay(t *testing.T) {
	for file, rules := range map[string]uint64{"v1.zip": 1, "v2.zip": 2, "v3.zip": 3} {
		t.Run(file, func(t *testing.T) {
			netns.Run(t, func(t *testing.T) {
				archive, err := zip.OpenReader(filepath.Join("testdata/formats", file))
				require.NoError(t, err)
				dir := t.TempDir()
				require.NoError(t, os.CopyFS(dir, archive))
				require.NoError(t, archive.Close())
				checkpoints, err := filepath.Glob(filepath.Join(dir, "r[34]", "checkpoint-*"))
				require.NoError(t, err)
				require.Len(t, checkpoints, 2)
				for _, name := range checkpoints {
					require.NoError(t, os.Remove(name))
				}

				g := startGolden(t, dir, false)
				g.use("alice/before/")
				g.use("alice/after/")
				require.EqualValues(t, 2, g.Charter().Version)
				require.Empty(t, g.Suspects())
				for _, r := range g.replicas {
					status := r.Status()
					require.NoError(t, status.Err, status.Name)
					require.Equal(t, rules, status.Rules, status.Name)
					require.Zero(t, status.Transfers, "%s has not used its own files", status.Name)
				}
			})
		})
	}
}
