//go:build upgrade && unix

package upgradetest

import (
	"archive/zip"
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// The latest release writes its golden files, to the directory in $CLATTER_GOLDEN if that is set.
func TestTheReleaseWritesGoldenFiles(t *testing.T) {
	t.Parallel()
	out := os.Getenv("CLATTER_GOLDEN")
	if out == "" {
		out = t.TempDir()
	}
	r := releases[len(releases)-1]
	p := r.start(t, 1)[0]
	save := func(name string) {
		p.kill()
		recovered, err := exec.Command(r.agent, "-dir", p.dir, "-recover-to", filepath.Join(out, name+".recovered")).CombinedOutput()
		require.NoError(t, err, "%s", recovered)
		var archive bytes.Buffer
		w := zip.NewWriter(&archive)
		require.NoError(t, w.AddFS(os.DirFS(p.dir)))
		require.NoError(t, w.Close())
		require.NoError(t, os.WriteFile(filepath.Join(out, name+".zip"), archive.Bytes(), 0o600))
	}
	p.must("fill")
	p.must("backup " + filepath.Join(out, "backup"))
	save("log")

	p.restart(r.agent)
	snapshot(t, p)
	p.must("add tail")
	save("snapshot")
}
