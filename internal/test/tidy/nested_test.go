package tidy

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// sharedInternals lists, for each nested module, the internal packages of the main module that it
// imports. Users can upgrade the main module alone, so once a release has such an import, the names
// that it uses can never move or change. Prefer a public package to a new entry.
var sharedInternals = map[string][]string{
	// Lock names are stored, and must be derived in one way. Errors escape names as all others do.
	"consensus/certmagicclatter": {"consensus/internal/lockname", "internal/display"},
	"consensus/gocronclatter":    {"consensus/internal/lockname", "internal/display"},

	// A replica runs the state machine and the protocol that the main module shares with its clients.
	// It also writes files, checks settings and escapes text as a node does.
	"consensus/bft/replica": {
		"consensus/bft/internal/app", "consensus/bft/internal/server", "consensus/bft/internal/wire",
		"internal/display", "internal/duration", "internal/vfs",
	},
	"consensus/bft/replica/cmd/clatter-bft": {"consensus/bft/internal/server", "internal/display", "internal/textfile"},
}

// moduleOf returns the directory of the module that has the given one. That of the main module is ".".
func moduleOf(dir string) string {
	for dir != "." && !isModule("../../../"+dir) {
		dir = path.Dir(dir)
	}
	return dir
}

func isInternal(dir string) bool { return slices.Contains(strings.Split(dir, "/"), "internal") }

// internalImports returns the internal packages of the main module that a file imports.
func internalImports(t *testing.T, file string) (dirs []string) {
	text, err := parser.ParseFile(token.NewFileSet(), "../../../"+file, nil, parser.ImportsOnly)
	require.NoError(t, err)
	for _, imported := range (&source{text: text}).imports() {
		if dir, ours := strings.CutPrefix(imported, module); ours && isInternal(dir) && moduleOf(dir) == "." {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

func TestNestedModulesImportOnlyTheListedInternalPackages(t *testing.T) {
	found := map[string][]string{}
	require.NoError(t, fs.WalkDir(os.DirFS("../../.."), ".", func(file string, d fs.DirEntry, err error) error {
		switch {
		case err != nil || file == ".":
			return err
		case d.IsDir() && (strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata"):
			return fs.SkipDir
		case !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go"):
			return nil
		}
		if nested := moduleOf(path.Dir(file)); nested != "." && !isInternal(nested) {
			if dirs := internalImports(t, file); len(dirs) > 0 {
				found[nested] = append(found[nested], dirs...)
			}
		}
		return nil
	}))
	for nested, dirs := range found {
		found[nested] = slices.Compact(slices.Sorted(slices.Values(dirs)))
	}
	require.Equal(t, sharedInternals, found)
}
