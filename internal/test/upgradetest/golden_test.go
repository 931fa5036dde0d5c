//go:build upgrade && unix

package upgradetest

import (
	"archive/zip"
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// The checkout writes the golden files of its version, to the directory in $CLATTER_GOLDEN if that is set.
func TestTheCheckoutWritesGoldenFiles(t *testing.T) {
	slow(t)
	out := os.Getenv("CLATTER_GOLDEN")
	if out == "" {
		out = t.TempDir()
	}
	p := checkout.start(t, 1, "-rare-snapshots")[0]
	save := func(name string) {
		p.kill()
		run(t, checkout.agent(t), "-dir", p.dir, "-recover-to", filepath.Join(out, name+".recovered"))
		var archive bytes.Buffer
		w := zip.NewWriter(&archive)
		require.NoError(t, w.AddFS(os.DirFS(p.dir)))
		require.NoError(t, w.Close())
		require.NoError(t, os.WriteFile(filepath.Join(out, name+".zip"), archive.Bytes(), 0o600))
	}
	p.fill(checkout, "large")
	p.must("backup " + filepath.Join(out, "backup"))
	save("log")

	p.restart(checkout)
	snapshot(t, p)
	p.must("add tail")
	save("snapshot")
}
