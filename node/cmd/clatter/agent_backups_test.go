package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
)

func TestAnAgentComesBackFromItsEncryptedBackups(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	store, key := t.TempDir(), filepath.Join(t.TempDir(), "key")
	require.NoError(t, os.WriteFile(key, []byte("\ufeff# for backups\r\n0123456789abcdef0123\r\n"), 0o600))
	flags := []string{"--backup-dir", store, "--backup-key-file", key}
	c := newCluster(t, 1, flags...)
	c.ok(t, "kv", "put", "color", "red")
	require.Contains(t, c.agents[0].stop(t).stderr, "final backup is saved")

	files, err := filepath.Glob(filepath.Join(store, "clatter", "*.backup"))
	require.NoError(t, err)
	final := files[len(files)-1]
	require.Contains(t, shell{}.fails(t, exitUsage, "backup", "inspect", final), "--backup-key-file")
	var info node.BackupInfo
	shell{}.with("CLATTER_BACKUP_KEY_FILE="+key).json(t, &info, "backup", "inspect", final)
	require.Equal(t, 1, info.Keys)

	c = newCluster(t, 1, flags...)
	c.ok(t, "backup", "allow-restore", "--yes")
	require.Contains(t, c.ok(t, "kv", "get", "color"), "red")
	c.ok(t, "kv", "put", "color", "blue")
	c.ok(t, "backup", "restore", final, "--backup-key-file", key, "--yes")
	require.Contains(t, c.ok(t, "kv", "get", "color"), "red")
}

func TestAnAgentRefusesBackupSettingsThatCannotWork(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for flag, args := range map[string][]string{
		"--backup-dir: it is not set": {"--backup-interval=1m"},
		"--backup-dir: the name":      {"--backup-dir="},
		"is a URL":                    {"--backup-dir=s3://bucket/shop"},
		"above zero":                  {"--backup-dir", dir, "--backup-interval=0"},
		"without encryption":          {"--backup-dir", dir, "--backup-key-file="},
		"--backup-key: ":              {"--backup-dir", dir, "--backup-key=short"},
		"--backup-interval":           {"--backup-dir", dir, "--backup-interval=5ms"},
		"--backup-key-file":           {"--backup-dir", dir, "--backup-key-file", filepath.Join(dir, "missing")},
	} {
		require.Contains(t, shell{}.fails(t, exitUsage, append([]string{"agent", "--listen=127.0.0.1:0"}, args...)...), flag)
	}
}

func TestASurvivorIsSavedWithoutAQuorum(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c, path := newCluster(t, 3), filepath.Join(t.TempDir(), "survivor")
	c.ok(t, "kv", "put", "color", "red")
	c.changeVoter(t, "transfer", c.agents[0].Name)
	c.ok(t, "kv", "get", "color") // the survivor has applied the write
	c.agents[1].Kill()
	c.agents[2].Kill()
	c.ok(t, "backup", "save", "--stale", path)
	var info node.BackupInfo
	shell{}.json(t, &info, "backup", "inspect", path)
	require.Equal(t, 1, info.Keys)
}

func TestACommandSaysThatTheClusterWaitsForItsBackup(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c := newCluster(t, 1, "--backup-dir", filepath.Join(t.TempDir(), "missing"))
	c.agents[0].await(t, "cannot restore its state")
	eventually(t, "the error names the restore", func() bool {
		return strings.Contains(c.run(t, "kv", "get", "k", "--timeout=1s").stderr, "has not restored its backup yet")
	})
}
