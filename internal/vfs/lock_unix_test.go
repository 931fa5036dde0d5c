//go:build unix

package vfs_test

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/vfs"
)

func TestAClosedLockIsFreeWhileTheProgramStartsProcesses(t *testing.T) {
	dir := t.TempDir()
	confined, root, err := vfs.Confine(vfs.OS(), dir)
	require.NoError(t, err)
	defer func() { require.NoError(t, root.Close()) }()
	for _, fsys := range []vfs.FS{vfs.OS(), confined} {
		for range 20 {
			exited := make(chan error, 1)
			go func() { exited <- exec.CommandContext(t.Context(), "true").Run() }()
			for len(exited) == 0 {
				lock, err := fsys.Lock(filepath.Join(dir, "lock"))
				require.NoError(t, err)
				require.NoError(t, lock.Close())
			}
			require.NoError(t, <-exited)
		}
	}
}
