package node_test

import (
	"context"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/windows"

	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/node"
)

// scan opens a file as a virus scanner does, and returns a function that closes it.
func scan(t *testing.T, path string, share uint32) (release func()) {
	name, err := windows.UTF16PtrFromString(path)
	require.NoError(t, err)
	handle, err := windows.CreateFile(name, windows.GENERIC_READ, share, nil, windows.OPEN_EXISTING, 0, 0)
	require.NoError(t, err)

	release = sync.OnceFunc(func() { assert.NoError(t, windows.CloseHandle(handle)) })
	t.Cleanup(release)
	return release
}

// usedDirectory returns the settings of a node that has stored the key "k", and has stopped.
func usedDirectory(t *testing.T) node.Config {
	dir := t.TempDir()
	cfg := node.Config{Dir: dir, SecretFile: filepath.Join(dir, "secret"), Listen: "127.0.0.1:0", Expect: 1, Logger: quiet()}
	n := startNode(t, cfg)
	_, err := n.KV("").Put(t.Context(), "k", nil)
	require.NoError(t, err)
	require.NoError(t, n.Close())
	return cfg
}

func TestAStartOutlastsAScannerOfAnyOfItsFiles(t *testing.T) {
	cfg := usedDirectory(t)
	var files []string
	require.NoError(t, filepath.WalkDir(cfg.Dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			files = append(files, path)
		}
		return err
	}))
	require.Greater(t, len(files), 5)

	for _, share := range []uint32{0, windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE} {
		for _, path := range files {
			release := scan(t, path, share)
			time.AfterFunc(200*time.Millisecond, release)

			n, err := node.Start(t.Context(), cfg)
			require.NoError(t, err, "%s, shared %d", path, share)
			_, err = n.KV("").Get(t.Context(), "k")
			require.NoError(t, err, "%s, shared %d", path, share)
			require.NoError(t, n.Close())
			release()
		}
	}
}

func TestAStartOutlastsAScannerOfAFileOfSettings(t *testing.T) {
	cfg := usedDirectory(t)
	policy := filepath.Join(t.TempDir(), "policy.yaml")
	require.NoError(t, os.WriteFile(policy, []byte("roles:\n  voters:\n    nodes: [node-*]\n    vote: true\n"), 0o600))
	cfg.Authorize = node.PolicyFile(policy)

	time.AfterFunc(300*time.Millisecond, scan(t, policy, 0))
	startNode(t, cfg)
}

func TestAReadOnlyFileIsNotTakenForAScannedOne(t *testing.T) {
	cfg := usedDirectory(t)
	identity := filepath.Join(cfg.Dir, "node.json")
	require.NoError(t, os.Chmod(identity, 0o400))
	t.Cleanup(func() { assert.NoError(t, os.Chmod(identity, 0o600)) })
	var log logtest.Buffer
	cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))

	n, err := node.Start(t.Context(), cfg)
	if err == nil { // some versions of Windows replace such a file
		require.NoError(t, n.Close())
	} else {
		require.ErrorIs(t, err, fs.ErrPermission)
	}
	require.Zero(t, log.Count("the start waits"))
}

func TestAFileThatStaysOpenIsNotBlamedOnAnotherNode(t *testing.T) {
	cfg := usedDirectory(t)
	scan(t, filepath.Join(cfg.Dir, "LOCK"), windows.FILE_SHARE_READ)
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()

	_, err := node.Start(ctx, cfg)
	require.ErrorContains(t, err, "LOCK")
	require.ErrorContains(t, err, "close the program that has it open")
	require.NotErrorIs(t, err, node.ErrDirInUse)

	_, err = vfs.OS().Lock(filepath.Join(cfg.Dir, "LOCK")) // as for a recovery
	require.True(t, vfs.InUse(err), "%v", err)
}

func TestASecondNodeInADirectoryDoesNotWait(t *testing.T) {
	cfg := usedDirectory(t)
	startNode(t, cfg)
	var log logtest.Buffer
	cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))

	_, err := node.Start(t.Context(), cfg)
	require.ErrorIs(t, err, node.ErrDirInUse)
	require.Zero(t, log.Count("the start waits"))
}
