//go:build unix

package node_test

import (
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
)

// runOnce starts a cluster of one, writes a key and stops.
func runOnce(t *testing.T, cfg node.Config) error {
	t.Helper()
	cfg.Pace, cfg.Logger = node.Fast, quiet()
	n, err := node.Start(t.Context(), cfg)
	if err != nil {
		return err
	}
	_, err = n.KV("").Put(t.Context(), "k", []byte("v"))
	require.NoError(t, err)
	return n.Close()
}

// contents maps the files below dir to their content, and directories to "".
func contents(t *testing.T, dir string) map[string]string {
	all := map[string]string{}
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		var b []byte
		if err == nil && !d.IsDir() {
			b, err = os.ReadFile(filepath.Join(dir, name))
		}
		all[name] = string(b)
		return err
	}))
	return all
}

// Each name of a used directory in turn is moved outside, and something else takes its place.
func TestNothingOutsideDirIsChanged(t *testing.T) {
	testsize.Large(t)
	used := t.TempDir()
	require.NoError(t, runOnce(t, node.Config{Dir: used}))
	for name := range contents(t, used) {
		info, err := os.Stat(filepath.Join(used, name))
		require.NoError(t, err)
		for kind, plant := range map[string]func(target, name string) error{
			"symbolic link": os.Symlink,
			"hard link":     os.Link,
			"named pipe":    func(_, name string) error { return syscall.Mkfifo(name, 0o600) },
		} {
			if name == "." || info.IsDir() && kind == "hard link" {
				continue
			}
			t.Run(kind+"/"+name, func(t *testing.T) {
				dir, outside := t.TempDir(), t.TempDir()
				require.NoError(t, os.CopyFS(dir, os.DirFS(used)))
				path, target := filepath.Join(dir, name), filepath.Join(outside, "target")
				require.NoError(t, os.Rename(path, target))
				require.NoError(t, plant(target, path))
				before := contents(t, outside)

				_, recoverErr := node.Recover(t.Context(), dir, io.Discard)
				startErr := runOnce(t, node.Config{Dir: dir})
				require.True(t, maps.Equal(before, contents(t, outside)), "something outside was changed")

				inPlace := strings.EqualFold(info.Name(), "lock") || filepath.Ext(name) == ".wal"
				for _, err := range []error{recoverErr, startErr} {
					if filepath.Ext(name) == ".tmp" || kind == "hard link" && !inPlace {
						require.NoError(t, err)
						continue
					}
					require.ErrorContains(t, err, path+": it ")
					require.ErrorContains(t, err, kind)
				}
			})
		}
	}
}

func TestDirMayBeASymbolicLink(t *testing.T) {
	dir, link := t.TempDir(), filepath.Join(t.TempDir(), "data")
	require.NoError(t, os.Symlink(dir, link))
	require.NoError(t, runOnce(t, node.Config{Dir: link}))
	require.FileExists(t, filepath.Join(dir, "node.json"))
	_, err := node.Recover(t.Context(), link, io.Discard)
	require.NoError(t, err)
}

func TestAMemberWithoutItsSecretFileDoesNotStart(t *testing.T) {
	cfg := node.Config{Dir: filepath.Join(t.TempDir(), "data"), SecretFile: filepath.Join(t.TempDir(), "secret")}
	require.NoError(t, runOnce(t, cfg))
	require.NoError(t, os.Rename(cfg.SecretFile, cfg.SecretFile+".away"))
	before := contents(t, cfg.Dir)

	err := runOnce(t, cfg)
	var config *node.ConfigError
	require.ErrorAs(t, err, &config)
	require.ErrorContains(t, err, cfg.SecretFile+" is missing, and "+cfg.Dir+" holds a cluster")
	require.NoFileExists(t, cfg.SecretFile)
	require.True(t, maps.Equal(before, contents(t, cfg.Dir)), "the directory was changed")

	require.NoError(t, os.Symlink(cfg.SecretFile+".away", cfg.SecretFile)) // as in a Kubernetes secret volume
	require.NoError(t, runOnce(t, cfg))
}
