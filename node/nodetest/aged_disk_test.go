package nodetest_test

import (
	"bytes"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/vfs"
)

const agedLogDir = "/data/consensus/raft"

// plantSnapshot replaces the log of a stopped single node by one that starts with a snapshot of state, and
// returns its index. A program does it, because only package consensus can import the log.
func plantSnapshot(t *testing.T, disk vfs.FS, state []byte) uint64 {
	dir := t.TempDir()
	logDir := filepath.Join(dir, "raft")
	require.NoError(t, os.Mkdir(logDir, 0o700))
	moveFiles(t, disk, agedLogDir, vfs.OS(), logDir)
	copyFile(t, disk, "/data/consensus/identity", vfs.OS(), filepath.Join(dir, "identity"))

	cmd := exec.Command("go", "run", "../../consensus/internal/core/plantsnapshot", dir, "n0", strconv.FormatInt(time.Now().UnixNano(), 10))
	cmd.Stdin = bytes.NewReader(state)
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	moveFiles(t, vfs.OS(), logDir, disk, agedLogDir)
	return snapshotIndex(t, disk)
}

func moveFiles(t *testing.T, from vfs.FS, fromDir string, to vfs.FS, toDir string) {
	names, err := from.List(fromDir)
	require.NoError(t, err)
	for _, name := range names {
		copyFile(t, from, path.Join(fromDir, name), to, path.Join(toDir, name))
		require.NoError(t, from.Remove(path.Join(fromDir, name)))
	}
	require.NoError(t, to.SyncDir(toDir))
}

func copyFile(t *testing.T, from vfs.FS, fromName string, to vfs.FS, toName string) {
	data, err := vfs.ReadFile(from, fromName)
	require.NoError(t, err)
	file, err := to.Create(toName)
	require.NoError(t, err)
	_, err = file.WriteAt(data, 0)
	require.NoError(t, err)
	require.NoError(t, file.Sync())
	require.NoError(t, file.Close())
}

// snapshotIndex returns the index of the oldest snapshot on a disk. An older one is removed only when the
// next is complete.
func snapshotIndex(t *testing.T, disk vfs.FS) uint64 {
	names, err := disk.List(agedLogDir)
	require.NoError(t, err)
	for _, name := range slices.Sorted(slices.Values(names)) {
		if hex, ok := strings.CutSuffix(name, ".snap"); ok {
			index, err := strconv.ParseUint(hex, 16, 64)
			require.NoError(t, err)
			return index
		}
	}
	t.Fatalf("there is no snapshot among %v", names)
	return 0
}
