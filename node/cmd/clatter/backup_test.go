package main

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/version"
	"github.com/clatter-go/clatter/node"
)

func fileNames(t *testing.T, dir string) (names []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

func TestABackupIsSavedInspectedAndRestored(t *testing.T) {
	t.Parallel()
	c, dir := newCluster(t, 1), t.TempDir()
	path := filepath.Join(dir, "nightly.gz")
	c.agents[0].await(t, "the node is ready") // and the cluster has its version
	c.ok(t, "kv", "put", "color", "red")
	c.ok(t, "backup", "save", path)
	saved, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, "\x1f\x8b", string(saved[:2]))

	var info node.BackupInfo
	shell{}.json(t, &info, "backup", "inspect", path)
	require.Equal(t, []any{"clatter", 1, version.Newest}, []any{info.Cluster, info.Keys, info.Version})

	c.ok(t, "kv", "put", "color", "blue")
	require.Contains(t, c.fails(t, exitConflict, "backup", "save", path), "--force")
	c.fails(t, exitRefused, "backup", "save", path, "--force", "--cluster=other")
	after, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, saved, after)
	require.Equal(t, []string{"nightly.gz"}, fileNames(t, dir))

	blue := c.ok(t, "backup", "save", "-")
	truncated := c.pipe(t, blue[:len(blue)-40], "backup", "restore", "-", "--yes")
	require.Equal(t, exitUsage, truncated.code)
	require.Contains(t, truncated.stderr, "truncated")
	require.Contains(t, c.fails(t, exitUsage, "backup", "restore", path), "add --yes")
	require.Contains(t, c.fails(t, exitUsage, "backup", "restore", path), c.agents[0].Addr+" (leader n1)")
	c.fails(t, exitNotFound, "backup", "restore", path+"x", "--yes")
	require.Contains(t, c.ok(t, "kv", "get", "color"), "blue")

	c.ok(t, "backup", "restore", path, "--yes")
	require.Contains(t, c.ok(t, "kv", "get", "color"), "red")
	require.Equal(t, exitOK, c.pipe(t, blue, "backup", "restore", "-", "--yes").code)
	require.Contains(t, c.ok(t, "kv", "get", "color"), "blue")
}

func TestADataDirectoryIsRecoveredIntoANewCluster(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	lost, dir := newCluster(t, 1), t.TempDir()
	path := filepath.Join(dir, "recovered")
	lost.ok(t, "kv", "put", "last", "write")
	require.Contains(t, shell{}.fails(t, exitConflict, "recover", lost.agents[0].dir, path), "stop it first")
	shell{}.fails(t, exitNotFound, "recover", dir, path)
	require.Empty(t, fileNames(t, dir))

	lost.agents[0].Kill()
	var recovered recoveredBackup
	shell{}.json(t, &recovered, "recover", lost.agents[0].dir, path)
	require.Positive(t, recovered.Term)
	require.Positive(t, recovered.Index)

	fresh := newCluster(t, 1)
	fresh.ok(t, "backup", "restore", path, "--yes")
	require.Contains(t, fresh.ok(t, "kv", "get", "last"), "write")
}

func TestABackupFileAppearsWholeOrNotAtAll(t *testing.T) {
	t.Parallel()
	a, dir := &app{}, t.TempDir()
	path := filepath.Join(dir, "backup")
	write := func(replace bool, text string, then func() error) error {
		_, err := a.writeBackupFile(path, replace, func(w *backupWriter) error {
			_, err := w.Write([]byte(text))
			return errors.Join(err, then())
		})
		return err
	}
	holds := func(want string) {
		got, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Equal(t, want, string(got))
		require.Equal(t, []string{"backup"}, fileNames(t, dir))
	}
	require.ErrorIs(t, write(false, "half", func() error { return os.ErrClosed }), os.ErrClosed)
	require.Empty(t, fileNames(t, dir))

	require.ErrorContains(t, write(false, "second", func() error { return os.WriteFile(path, []byte("first"), 0o600) }), "exists")
	holds("first")
	require.Error(t, write(true, "half", func() error { return os.ErrClosed }))
	holds("first")
	require.NoError(t, write(true, "third", func() error { return nil }))
	holds("third")

	path = dir
	require.ErrorContains(t, write(true, "", func() error { return nil }), "not a regular file")
}
