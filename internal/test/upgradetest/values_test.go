//go:build upgrade && unix

package upgradetest

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The comparison needs both codecs in one program, so an overlay puts the release's into the checkout.
func TestValuesMeanWhatTheyDidInTheEighthRelease(t *testing.T) {
	t.Parallel()
	eighth := releases[slices.IndexFunc(releases, func(b *build) bool { return b.level == 8 })]
	sources, err := filepath.Glob(filepath.Join(eighth.dir, "internal/wire/*.go"))
	require.NoError(t, err)

	in := filepath.Join(checkout.dir, "internal/released")
	files := map[string]string{
		filepath.Join(in, "compare_test.go"): filepath.Join(checkout.dir, "internal/test/upgradetest/testdata/values/compare_test.go"),
		filepath.Join(in, "old_test.go"): writeFile(t, "old_test.go", `package released

import w "github.com/clatter-go/clatter/internal/released/internal/wire"

func init() {
	old = codec{w.Marshal, w.Unmarshal, w.UnmarshalPayload, w.Travels, w.Canonical, w.Converted, w.WithoutZeroFields, w.KeepJSON}
}`),
	}
	for _, source := range sources {
		if !strings.HasSuffix(source, "_test.go") {
			files[filepath.Join(in, "internal/wire", filepath.Base(source))] = source
		}
	}
	overlay, program := filepath.Join(t.TempDir(), "overlay.json"), filepath.Join(t.TempDir(), "compare")
	list, err := json.Marshal(map[string]any{"Replace": files})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(overlay, list, 0o600))

	out, err := exec.CommandContext(t.Context(), "go", "test", "-C", checkout.dir, "-vet=off", "-overlay", overlay, "-c", "-o", program, "./internal/released").CombinedOutput()
	require.NoError(t, err, "%s", out)
	seeds := "-seeds=30000"
	if testing.Short() {
		seeds = "-seeds=1000"
	}
	out, err = exec.CommandContext(t.Context(), program, "-test.v", seeds).CombinedOutput()
	require.NoError(t, err, "%s", out)
	t.Logf("%s", out)
}
