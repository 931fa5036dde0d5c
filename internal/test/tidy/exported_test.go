package tidy

import (
	"errors"
	"go/ast"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// api is the exported API of all published modules. It is read from their source, so nothing is compiled.
// Packages of other projects are not read: their types stay unresolved, and are shown as they are written.
type api struct {
	names []export

	files        map[string][]*ast.File // by directory, without tests and programs
	checked      map[string]*types.Package
	declarations map[token.Pos]declaration // by the position of the name
}

// An export is a name that a public package declares.
type export struct {
	name    string // such as "consensus/lock.Mutex"
	object  types.Object
	members []types.Object // the exported fields and methods of a type, promoted ones included
}

// A declaration is what the source says about a name.
type declaration struct {
	text string
	doc  *ast.CommentGroup
}

func (d declaration) deprecated() bool {
	return strings.Contains("\n\n"+d.doc.Text(), "\n\nDeprecated: ")
}

// exported returns the API, read once for all tests.
func exported(t *testing.T) *api {
	t.Helper()
	a, err := readAPI()
	require.NoError(t, err)
	require.NotEmpty(t, a.names)
	return a
}

var readAPI = sync.OnceValues(func() (*api, error) {
	files, err := publishedSources()
	if err != nil {
		return nil, err
	}
	a := &api{files: map[string][]*ast.File{}, checked: map[string]*types.Package{}, declarations: map[token.Pos]declaration{}}
	for _, f := range files {
		if !f.test && f.text.Name.Name != "main" {
			a.files[f.room] = append(a.files[f.room], f.text)
		}
	}
	for _, dir := range slices.Sorted(maps.Keys(a.files)) {
		if isInternal(dir) {
			continue
		}
		pkg, err := a.Import(module + dir)
		if err != nil {
			return nil, err
		}
		for _, name := range pkg.Scope().Names() {
			if object := pkg.Scope().Lookup(name); object.Exported() {
				a.names = append(a.names, export{dir + "." + name, object, members(object)})
			}
		}
	}
	return a, nil
})

// publishedSources returns the files of the main module and of the nested modules that users can import.
func publishedSources() ([]*source, error) {
	files, err := parsed()
	if err != nil {
		return nil, err
	}
	files = slices.Clone(files)
	err = fs.WalkDir(os.DirFS("../../.."), ".", func(file string, d fs.DirEntry, err error) error {
		switch {
		case err != nil || path.Dir(file) == "." && !d.IsDir() || file == ".":
			return err
		case d.IsDir() && (strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata" || d.Name() == "internal"):
			return fs.SkipDir
		case d.Name() == "go.mod":
			nested, err := parse(path.Dir(file))
			files = append(files, nested...)
			return err
		}
		return nil
	})
	return files, err
}

// Import resolves the declarations of one of our packages. It reads the files of all platforms together.
func (a *api) Import(importPath string) (*types.Package, error) {
	dir, ours := strings.CutPrefix(importPath, module)
	if !ours {
		return nil, errors.New("the package belongs to another project")
	}
	if a.checked[dir] == nil {
		// The errors are expected: foreign names are unknown, and each platform declares its functions again.
		config := types.Config{Importer: a, IgnoreFuncBodies: true, Error: func(error) {}}
		a.checked[dir], _ = config.Check(importPath, positions, a.files[dir], nil)
		for _, f := range a.files[dir] {
			ast.Inspect(f, a.record)
		}
	}
	return a.checked[dir], nil
}

// record notes the declarations that a node makes, and reports whether more can lie inside it.
func (a *api) record(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.FuncDecl:
		a.declarations[n.Name.Pos()] = declaration{types.ExprString(n.Type), n.Doc}
		return false
	case *ast.Field:
		for _, name := range n.Names {
			a.declarations[name.Pos()] = declaration{types.ExprString(n.Type), n.Doc}
		}
	case *ast.GenDecl:
		for _, spec := range n.Specs {
			switch spec := spec.(type) {
			case *ast.TypeSpec:
				a.declarations[spec.Name.Pos()] = declaration{describeType(spec), ownOrGroup(spec.Doc, n)}
			case *ast.ValueSpec:
				for _, name := range spec.Names {
					a.declarations[name.Pos()] = declaration{n.Tok.String(), ownOrGroup(spec.Doc, n)}
				}
			}
		}
	}
	return true
}

func ownOrGroup(own *ast.CommentGroup, group *ast.GenDecl) *ast.CommentGroup {
	if own != nil {
		return own
	}
	return group.Doc
}

// describeType leaves out fields and methods, which are listed separately.
func describeType(spec *ast.TypeSpec) string {
	text := "type "
	if spec.Assign.IsValid() {
		text += "= "
	}
	switch t := spec.Type.(type) {
	case *ast.StructType:
		return text + "struct"
	case *ast.InterfaceType:
		text += "interface"
		for _, method := range t.Methods.List {
			if method.Names == nil {
				text += " with " + types.ExprString(method.Type)
			}
		}
		return text
	}
	return text + types.ExprString(spec.Type)
}

// members returns the exported fields and methods that a user can select on a type. It sees through aliases.
func members(object types.Object) []types.Object {
	if _, isType := object.(*types.TypeName); !isType {
		return nil
	}
	t := object.Type()
	all := fields(t, map[types.Type]bool{})
	if !types.IsInterface(t) {
		t = types.NewPointer(t)
	}
	for method := range types.NewMethodSet(t).Methods() {
		all = append(all, method.Obj())
	}
	return slices.DeleteFunc(all, func(member types.Object) bool { return !member.Exported() })
}

// fields returns the fields of a struct and of the structs that it embeds.
func fields(t types.Type, seen map[types.Type]bool) (all []types.Object) {
	if pointer, ok := t.Underlying().(*types.Pointer); ok {
		t = pointer.Elem()
	}
	s, ok := t.Underlying().(*types.Struct)
	if !ok || seen[s] {
		return nil
	}
	seen[s] = true
	for field := range s.Fields() {
		all = append(all, field)
		if field.Embedded() {
			all = append(all, fields(field.Type(), seen)...)
		}
	}
	return all
}
