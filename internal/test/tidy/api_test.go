package tidy

import (
	"flag"
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

var update = flag.Bool("update", false, "rewrite testdata/consensus_api.txt")

// Most types of package consensus are aliases. An alias publishes every exported field and method
// of its internal type, and neither go doc nor apidiff shows them.
func TestPackageConsensusExportsOnlyWhatIsListed(t *testing.T) {
	testsize.Medium(t)
	const golden = "testdata/consensus_api.txt"
	tree(t) // reading the sources makes a cached result depend on them
	pkg, err := importer.ForCompiler(token.NewFileSet(), "gc", exportData).Import(module + "consensus")
	require.NoError(t, err)
	var lines []string
	for _, name := range pkg.Scope().Names() {
		if obj := pkg.Scope().Lookup(name); obj.Exported() {
			lines = append(lines, describe(obj)...)
		}
	}
	got := strings.Join(lines, "\n") + "\n"
	if *update {
		require.NoError(t, os.WriteFile(golden, []byte(got), 0o644))
	}
	want, err := os.ReadFile(golden)
	require.NoError(t, err)
	require.Equal(t, string(want), got, "after an intended addition, run go test ./internal/test/tidy -update")
}

func exportData(path string) (io.ReadCloser, error) {
	out, err := exec.Command("go", "list", "-export", "-f", "{{.Export}}", path).Output()
	if err != nil {
		return nil, fmt.Errorf("go list -export %s: %w", path, err)
	}
	return os.Open(strings.TrimSpace(string(out)))
}

// describe returns one line for obj, and for a type one more for each exported field and method.
func describe(obj types.Object) []string {
	switch obj := obj.(type) {
	case *types.Const:
		return []string{fmt.Sprintf("const %s %s = %s", obj.Name(), typeName(obj.Type()), obj.Val())}
	case *types.TypeName:
		return describeType(obj.Name(), obj.Type())
	}
	return []string{obj.Name() + " " + typeName(obj.Type())}
}

func describeType(name string, typ types.Type) []string {
	lines := []string{fmt.Sprintf("type %s comparable=%t", name, types.Comparable(typ))}
	if s, ok := typ.Underlying().(*types.Struct); ok {
		for field := range s.Fields() {
			if field.Exported() {
				lines = append(lines, fmt.Sprintf("%s.%s %s", name, field.Name(), typeName(field.Type())))
			}
		}
	}
	if !types.IsInterface(typ) {
		typ = types.NewPointer(typ)
	}
	for method := range types.NewMethodSet(typ).Methods() {
		if method.Obj().Exported() {
			lines = append(lines, fmt.Sprintf("%s.%s %s", name, method.Obj().Name(), typeName(method.Type())))
		}
	}
	return lines
}

// typeName leaves out the packages whose types consensus publishes under its own name.
func typeName(typ types.Type) string {
	return types.TypeString(typ, func(p *types.Package) string {
		if under(p.Path(), module+"consensus", module+"internal/outcome") {
			return ""
		}
		return p.Name()
	})
}
