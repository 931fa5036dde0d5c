package tidy

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

const module = "github.com/clatter-go/clatter/"

// source is one parsed file.
type source struct {
	path string // from the root of the module, with slashes
	room string // its folder
	test bool
	text *ast.File
}

func (s *source) imports() (all []string) {
	for _, i := range s.text.Imports {
		all = append(all, strings.Trim(i.Path.Value, `"`))
	}
	return all
}

// tree returns the whole module, parsed once for all tests.
func tree(t *testing.T) ([]*source, *token.FileSet) {
	t.Helper()
	files, err := parsed()
	require.NoError(t, err)
	require.Greater(t, len(files), 20, "the tree was not found")
	return files, positions
}

// treeWithRigs adds the tests that are in another module only because they take long to compile.
func treeWithRigs(t *testing.T) ([]*source, *token.FileSet) {
	t.Helper()
	files, _ := tree(t)
	for _, dir := range []string{"matrix", "databases/sqlite", "costtest", "fleettest", "modeltest", "scale", "soak", "webtest"} {
		more, err := parse("internal/test/external/" + dir)
		require.NoError(t, err)
		files = slices.Concat(files, more)
	}
	return files, positions
}

var (
	positions = token.NewFileSet()
	parsed    = sync.OnceValues(func() ([]*source, error) { return parse(".") })
)

// parse reads the module in the given directory of the repository, without the modules nested in it.
func parse(dir string) (files []*source, err error) {
	root, err := filepath.Abs("../../..")
	if err != nil {
		return nil, err
	}
	start := filepath.Join(root, dir)
	err = filepath.WalkDir(start, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name := d.Name()
		if d.IsDir() && path != start && (strings.HasPrefix(name, ".") || name == "testdata" || isModule(path)) {
			return filepath.SkipDir
		}
		if d.IsDir() || !strings.HasSuffix(name, ".go") {
			return nil
		}
		f, err := parser.ParseFile(positions, path, nil, parser.ParseComments)
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(root, path)
		if err != nil {
			return err
		}
		rel = filepath.ToSlash(rel)
		files = append(files, &source{
			path: rel, room: filepath.ToSlash(filepath.Dir(rel)), test: strings.HasSuffix(name, "_test.go"),
			text: f,
		})
		return nil
	})
	return files, err
}

// isModule reports whether dir is the root of a module. A nested module has its own dependencies.
func isModule(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "go.mod"))
	return err == nil
}

// under reports whether room is one of the folders or below one of them.
func under(room string, folders ...string) bool {
	return slices.ContainsFunc(folders, func(f string) bool { return room == f || strings.HasPrefix(room, f+"/") })
}
