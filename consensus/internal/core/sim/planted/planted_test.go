package planted

import (
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func TestEveryBugFitsItsSource(t *testing.T) {
	t.Parallel()
	sources, names := plantedSources(t), map[string]bool{}
	for _, b := range bugs {
		require.False(t, names[b.name], "two bugs are named %q", b.name)
		names[b.name] = true
		require.Contains(t, sources[b.file], `"`+b.name+`"`, "the replacement must use BUG")
	}
}

func TestEveryBugIsCaught(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	overlay := writeOverlay(t)
	byPackage := map[string][]bug{}
	for _, b := range bugs {
		byPackage[path.Dir(b.test)] = append(byPackage[path.Dir(b.test)], b)
	}
	for dir, some := range byPackage {
		t.Run(path.Base(dir), func(t *testing.T) {
			t.Parallel()
			binary := build(t, overlay, dir)
			sound := map[string]bool{} // tests that have passed without a bug
			for _, b := range some {
				t.Run(b.name, func(t *testing.T) {
					name := path.Base(b.test)
					if !sound[name] {
						out, err := run(t, binary, b.test, "")
						require.NoError(t, err, "without the bug:\n%s", out)
						require.Contains(t, out, "--- PASS: "+name+" ", "the test is missing or skipped")
						sound[name] = true
					}
					out, err := run(t, binary, b.test, b.name)
					require.Error(t, err, "%s passes with the bug", b.test)
					require.Contains(t, out, "--- FAIL: "+name+" ", "a timeout or a crash elsewhere does not count")
					t.Log(out)
				})
			}
		})
	}
}

// building serializes the builds, which would otherwise each compile the packages that they share.
var building sync.Mutex

func build(t *testing.T, overlay, dir string) (binary string) {
	// Reading the directory makes the go command discard a cached result when those tests change.
	_, err := os.ReadDir(filepath.Join(root, dir))
	require.NoError(t, err)
	building.Lock()
	defer building.Unlock()
	binary = filepath.Join(t.TempDir(), "planted.exe")
	cmd := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-overlay", overlay, "-o", binary, "./"+dir)
	cmd.Dir = root
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return binary
}

func run(t *testing.T, binary, test, bugName string) (string, error) {
	cmd := exec.CommandContext(t.Context(), binary, "-test.v", "-test.timeout=2m", "-test.run=^"+path.Base(test)+"$")
	cmd.Dir = filepath.Join(root, path.Dir(test))
	cmd.Env = append(cmd.Environ(), switchVar+"="+bugName)
	out, err := cmd.CombinedOutput()
	return string(out), err
}
