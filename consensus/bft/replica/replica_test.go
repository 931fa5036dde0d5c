package replica_test

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/replica"
	"github.com/clatter-go/clatter/consensus/bft/replica/internal/datadir"
)

func key(i int) ed25519.PrivateKey { return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{byte(i)}, 32)) }

func listen(t *testing.T) net.Listener {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// config is the first of four replicas. The others' addresses are the test's, and never answer.
func config(t *testing.T) replica.Config {
	c := bft.Charter{Name: "test", Version: 1, Members: []bft.Member{{Name: "alice", Key: key(9).Public().(ed25519.PublicKey)}}}
	for i := 1; i <= 4; i++ {
		c.Replicas = append(c.Replicas, bft.Replica{Name: fmt.Sprint("r", i), Key: key(i).Public().(ed25519.PublicKey),
			Addr: listen(t).Addr().String(), PeerAddr: listen(t).Addr().String()})
	}
	return replica.Config{Charter: c, Key: key(1), Dir: filepath.Join(t.TempDir(), "data"), New: true, Logger: slog.New(slog.DiscardHandler)}
}

func start(t *testing.T, cfg replica.Config) (*replica.Replica, error) {
	cfg.Listener, cfg.PeerListener = listen(t), listen(t)
	return replica.Start(t.Context(), cfg)
}

// sign records a vote in the directory.
func sign(t *testing.T, cfg replica.Config) {
	dir, err := datadir.Open(cfg.Dir, cfg.Charter, cfg.Key.Public().(ed25519.PublicKey), false)
	require.NoError(t, err)
	require.NoError(t, dir.SetRecord(datadir.Record{Height: 1}))
	require.NoError(t, dir.Close())
}

func TestStartRefusesWhatCouldMakeAReplicaUnsafe(t *testing.T) {
	type change func(*testing.T, *replica.Config)
	file := func(name string, edit func([]byte) []byte) change {
		return func(t *testing.T, cfg *replica.Config) {
			path := filepath.Join(cfg.Dir, name)
			data, err := os.ReadFile(path)
			require.NoError(t, err)
			if data = edit(data); data == nil {
				require.NoError(t, os.Remove(path))
			} else {
				require.NoError(t, os.WriteFile(path, data, 0o600))
			}
		}
	}
	remove := func([]byte) []byte { return nil }
	flip := func(b []byte) []byte { b[len(b)/2] ^= 1; return b }
	newer := func(b []byte) []byte { return bytes.Replace(b, []byte("replica 2\n"), []byte("replica 3\n"), 1) }
	for name, c := range map[string]struct {
		change change
		want   error
		text   string
	}{
		"newer format":     {file("identity", newer), replica.ErrNewerFormat, "format 3"},
		"corrupt identity": {file("identity", flip), replica.ErrCorrupt, "checksum"},
		"lost identity":    {func(t *testing.T, cfg *replica.Config) { file("identity", remove)(t, cfg); cfg.New = true }, replica.ErrCorrupt, "no identity file"},
		"lost record":      {file("signed", remove), replica.ErrSigningRecord, "new key"},
		"corrupt record":   {file("signed", flip), replica.ErrSigningRecord, "new key"},
		"empty record":     {file("signed", func(b []byte) []byte { return b[:0] }), replica.ErrSigningRecord, "new key"},
		"mistyped path":    {func(_ *testing.T, cfg *replica.Config) { cfg.Dir += "x" }, replica.ErrNoReplica, "check the path"},
		"empty directory":  {func(t *testing.T, cfg *replica.Config) { cfg.Dir = t.TempDir() }, replica.ErrNoReplica, "check the path"},
		"new again":        {func(_ *testing.T, cfg *replica.Config) { cfg.New = true }, replica.ErrNotNew, "start without it"},
		"another key":      {func(_ *testing.T, cfg *replica.Config) { cfg.Key = key(2) }, replica.ErrWrongDir, "created with key"},
		"another cluster":  {func(_ *testing.T, cfg *replica.Config) { cfg.Charter.Name = "other" }, replica.ErrWrongDir, `"other"`},
		"edited charter":   {func(_ *testing.T, cfg *replica.Config) { cfg.Charter.Members[0].Write = []string{""} }, replica.ErrWrongDir, "amendment"},
		"a member's key":   {func(_ *testing.T, cfg *replica.Config) { cfg.Key = key(9) }, replica.ErrNotReplica, "no replica with key"},
		"short key":        {func(_ *testing.T, cfg *replica.Config) { cfg.Key = cfg.Key[:5] }, bft.ErrKey, "key"},
		"three replicas":   {func(_ *testing.T, cfg *replica.Config) { cfg.Charter.Replicas = cfg.Charter.Replicas[:3] }, bft.ErrCharter, "replicas"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := config(t)
			r, err := start(t, cfg)
			require.NoError(t, err)
			require.NoError(t, r.Close())
			sign(t, cfg)
			cfg.New = false
			c.change(t, &cfg)
			for range 2 { // the first refusal must not change the directory or keep its lock
				_, err = start(t, cfg)
				require.ErrorIs(t, err, c.want)
				assert.ErrorContains(t, err, c.text)
			}
		})
	}
}

func TestOneReplicaAtATimeUsesADirectory(t *testing.T) {
	cfg := config(t)
	_, err := replica.Start(t.Context(), cfg)
	require.ErrorContains(t, err, "listen for clients") // the test has that address

	r, err := start(t, cfg)
	require.NoError(t, err)
	_, err = start(t, cfg)
	assert.ErrorIs(t, err, replica.ErrInUse)
	assert.Equal(t, "r1", r.Status().Name)

	require.NoError(t, r.Close())
	require.NoError(t, r.Close())
	<-r.Done()
	assert.NoError(t, r.Status().Err)
	r, err = start(t, cfg)
	require.NoError(t, err)
	require.NoError(t, r.Close())
}
