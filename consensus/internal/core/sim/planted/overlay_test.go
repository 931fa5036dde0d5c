package planted

import (
	"encoding/json"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	root      = "../../../../.."
	switchVar = "CLATTER_PLANTED_BUG"
)

func read(t *testing.T, file string) string {
	text, err := os.ReadFile(filepath.Join(root, file))
	require.NoError(t, err)
	return string(text)
}

// plantedSources returns the files that differ from the checkout, by path: those with bugs, and one
// in each of their packages that reads the switch.
func plantedSources(t *testing.T) map[string]string {
	byFile := map[string][]bug{}
	for _, b := range bugs {
		byFile[b.file] = append(byFile[b.file], b)
	}
	sources := map[string]string{}
	for file, some := range byFile {
		sources[file] = plant(t, read(t, file), some)
		dir := path.Dir(file)
		sources[dir+"/planted_switch.go"] = fmt.Sprintf("package %s\nimport \"os\"\nvar plantedBug = os.Getenv(%q)\n", path.Base(dir), switchVar)
	}
	return sources
}

func plant(t *testing.T, source string, some []bug) string {
	slices.SortFunc(some, func(a, b bug) int { return strings.Index(source, a.find) - strings.Index(source, b.find) })
	var out strings.Builder
	rest := source
	for _, b := range some {
		require.Equal(t, 1, strings.Count(source, b.find), "%s must contain %q once: update the bug %q", b.file, b.find, b.name)
		before, after, found := strings.Cut(rest, b.find)
		require.True(t, found, "the bug %q overlaps another", b.name)
		out.WriteString(before)
		out.WriteString(strings.NewReplacer("$0", b.find, "BUG", fmt.Sprintf("(plantedBug == %q)", b.name)).Replace(b.with))
		rest = after
	}
	return out.String() + rest
}

// writeOverlay returns the argument for the go command's -overlay flag.
func writeOverlay(t *testing.T) string {
	dir, replace := t.TempDir(), map[string]string{}
	for file, text := range plantedSources(t) {
		replace[file] = filepath.Join(dir, strings.ReplaceAll(file, "/", "_"))
		require.NoError(t, os.WriteFile(replace[file], []byte(text), 0o600))
	}
	index, err := json.Marshal(struct{ Replace map[string]string }{replace})
	require.NoError(t, err)
	overlay := filepath.Join(dir, "overlay.json")
	require.NoError(t, os.WriteFile(overlay, index, 0o600))
	return overlay
}
