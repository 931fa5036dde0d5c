package doccheck

import (
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// droppedErrors type-checks the generated packages and reports the calls whose error is not used.
// exports maps import paths to the compiler's export data.
func droppedErrors(t *testing.T, files, exports map[string]string) (dropped []string) {
	set := token.NewFileSet()
	packages := map[string][]*ast.File{}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		f, err := parser.ParseFile(set, name, files[name], parser.ParseComments)
		require.NoError(t, err)
		packages[path.Dir(name)] = append(packages[path.Dir(name)], f)
	}
	config := types.Config{Importer: importer.ForCompiler(set, "gc", func(pkg string) (io.ReadCloser, error) {
		return os.Open(exports[pkg])
	})}
	for name, parsed := range packages {
		info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}}
		_, err := config.Check(name, set, parsed, info)
		require.NoError(t, err)
		for _, f := range parsed {
			dropped = append(dropped, droppedIn(set, f, info)...)
		}
	}
	return dropped
}

func droppedIn(set *token.FileSet, f *ast.File, info *types.Info) (dropped []string) {
	commented := map[int]bool{}
	for _, c := range f.Comments {
		commented[set.PositionFor(c.Pos(), false).Line] = true
	}
	ast.Inspect(f, func(n ast.Node) bool {
		var e ast.Expr
		switch s := n.(type) {
		case *ast.ExprStmt:
			e = s.X
		case *ast.GoStmt:
			e = s.Call
		case *ast.DeferStmt:
			if !strings.HasSuffix(types.ExprString(s.Call.Fun), ".Close") {
				e = s.Call
			}
		case *ast.AssignStmt:
			if types.ExprString(s.Lhs[len(s.Lhs)-1]) == "_" && !commented[set.PositionFor(s.Pos(), false).Line] {
				e = s.Rhs[len(s.Rhs)-1]
			}
		}
		if call, ok := e.(*ast.CallExpr); ok && returnsError(info.TypeOf(call)) {
			name := types.ExprString(call.Fun)
			if !strings.HasPrefix(name, "fmt.Print") && !strings.HasPrefix(name, "fmt.Fprint") {
				at := set.Position(call.Pos())
				dropped = append(dropped, fmt.Sprintf("%s:%d: the error of %s is dropped", at.Filename, at.Line, name))
			}
		}
		return true
	})
	return dropped
}

func returnsError(result types.Type) bool {
	if tuple, ok := result.(*types.Tuple); ok && tuple.Len() > 0 {
		result = tuple.At(tuple.Len() - 1).Type()
	}
	return result == types.Universe.Lookup("error").Type()
}

func TestDroppedErrorsAreReported(t *testing.T) {
	require.Equal(t, []string{
		"p/p.go:4: the error of f is dropped",
		"p/p.go:5: the error of f is dropped",
		"p/p.go:6: the error of f is dropped",
		"p/p.go:7: the error of f is dropped",
	}, droppedErrors(t, map[string]string{"p/p.go": `package p
func f() (int, error) { return 0, nil }
func _(c interface{ Close() error }) error {
	f()
	go f()
	defer f()
	_, _ = f()
	_, _ = f() // with a reason
	defer c.Close()
	_, err := f()
	return err
}`}, nil))
}
