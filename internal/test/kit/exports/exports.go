// Package exports lists the API of Go packages, as one fact for each name, field and method.
//
// It sees through aliases, which go doc and apidiff do not: an alias publishes every exported field and
// method of its internal type. clatter's own types appear under their bare names, so a type may move
// to another package behind an alias. Each type that the API mentions is also listed, as "type NAME".
package exports

import (
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"iter"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
)

const module = "github.com/clatter-go/clatter/"

// List returns the sorted facts about the importable packages that match the pattern in the directory.
// It reads the compiler's export data.
func List(dir, pattern string) ([]string, error) {
	paths, err := goList(dir, "-f", `{{if and .GoFiles (ne .Name "main")}}{{.ImportPath}}{{end}}`, pattern)
	if err != nil {
		return nil, err
	}
	paths = slices.DeleteFunc(paths, func(path string) bool { return strings.Contains(path+"/", "/internal/") })
	if len(paths) == 0 {
		return nil, fmt.Errorf("list the API of %s in %s: no public package matches", pattern, dir)
	}
	files, err := goList(dir, append([]string{"-export", "-f", "{{.Export}}"}, paths...)...)
	if err != nil {
		return nil, err
	}
	l := lister{seen: map[*types.TypeName]bool{}}
	load := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(files[slices.Index(paths, path)]) // a file also describes its package's dependencies
	})
	for _, path := range paths {
		pkg, err := load.Import(path)
		if err != nil {
			return nil, fmt.Errorf("read the export data of %s: %w", path, err)
		}
		l.addPackage(pkg)
	}
	slices.Sort(l.facts)
	return slices.Compact(l.facts), nil
}

// goList returns the lines that go list prints.
func goList(dir string, args ...string) ([]string, error) {
	var stderr strings.Builder
	cmd := exec.Command("go", append([]string{"list", "-buildvcs=false"}, args...)...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list in %s: %w\n%s", dir, err, &stderr)
	}
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == '\n' }), nil
}

type lister struct {
	facts []string
	seen  map[*types.TypeName]bool
}

func (l *lister) add(format string, args ...any) {
	l.facts = append(l.facts, fmt.Sprintf(format, args...))
}

func (l *lister) addPackage(pkg *types.Package) {
	for _, id := range pkg.Scope().Names() {
		if !token.IsExported(id) {
			continue
		}
		name := strings.TrimPrefix(pkg.Path(), module) + "." + id
		switch obj := pkg.Scope().Lookup(id).(type) {
		case *types.TypeName:
			l.addType(name, types.Unalias(obj.Type()), true)
		case *types.Const:
			l.add("%s const %s = %s", name, l.format(obj.Type()), obj.Val().ExactString())
		case *types.Var:
			l.add("%s var %s", name, l.format(obj.Type()))
		default:
			l.add("%s %s", name, l.format(obj.Type()))
		}
	}
}

// addType lists a type. declared tells whether a public package declares it under that name.
func (l *lister) addType(name string, t types.Type, declared bool) {
	if types.Comparable(t) {
		l.add("%s is comparable", name)
	}

	switch u := t.Underlying().(type) {
	case *types.Struct:
		l.add("%s is a struct", name)
		for f := range u.Fields() {
			if f.Exported() && f.Embedded() {
				l.add("%s embeds %s %s", name, f.Name(), l.format(f.Type()))
			} else if f.Exported() {
				l.add("%s field %s %s", name, f.Name(), l.format(f.Type()))
			}
		}

	case *types.Interface:
		// Users may implement it, so it must not gain a method, unless it has an unexported one.
		var methods []string
		open := declared
		for m := range u.Methods() {
			methods, open = append(methods, m.Name()), open && m.Exported()
		}
		if open {
			l.add("%s has exactly the methods %v", name, methods)
		}

	default:
		l.add("%s is %s", name, l.format(u))
	}

	for receiver, t := range map[string]types.Type{"value": t, "pointer": types.NewPointer(t)} {
		for m := range types.NewMethodSet(t).Methods() {
			if m.Obj().Exported() {
				l.add("%s %s method %s %s", name, receiver, m.Obj().Name(), l.format(m.Type()))
			}
		}
	}
}

var ownQualifier = regexp.MustCompile(regexp.QuoteMeta(module) + `[\w/]*\.`)

// format omits what may change without breaking a program, such as the names of parameters.
func (l *lister) format(t types.Type) string {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		obj, name := t.Obj(), t.Obj().Name()
		switch {
		case obj.Pkg() == nil || l.seen[obj]:
		case strings.HasPrefix(obj.Pkg().Path(), module):
			l.seen[obj] = true
			l.addType("type "+name, t.Origin(), false)
		default:
			name = obj.Pkg().Path() + "." + name
		}

		if t.TypeArgs().Len() > 0 {
			name += "[" + join(t.TypeArgs().Types(), l.format) + "]"
		}
		return name

	case *types.Pointer:
		return "*" + l.format(t.Elem())
	case *types.Slice:
		return "[]" + l.format(t.Elem())
	case *types.Array:
		return fmt.Sprintf("[%d]%s", t.Len(), l.format(t.Elem()))
	case *types.Map:
		return "map[" + l.format(t.Key()) + "]" + l.format(t.Elem())
	case *types.Chan:
		return map[types.ChanDir]string{types.SendRecv: "chan ", types.SendOnly: "chan<- ", types.RecvOnly: "<-chan "}[t.Dir()] + l.format(t.Elem())
	case *types.Signature:
		return l.formatSignature(t)
	case *types.TypeParam:
		return fmt.Sprint("T", t.Index())
	default:
		return ownQualifier.ReplaceAllString(t.String(), "")
	}
}

func (l *lister) formatSignature(s *types.Signature) string {
	variable := func(v *types.Var) string { return l.format(v.Type()) }
	text := "func"
	if s.TypeParams().Len() > 0 {
		text += "[" + join(s.TypeParams().TypeParams(), func(p *types.TypeParam) string { return l.format(p.Constraint()) }) + "]"
	}
	text += "(" + join(s.Params().Variables(), variable)
	if s.Variadic() {
		text += "..."
	}
	return text + ") (" + join(s.Results().Variables(), variable) + ")"
}

func join[T any](seq iter.Seq[T], format func(T) string) string {
	var parts []string
	for v := range seq {
		parts = append(parts, format(v))
	}
	return strings.Join(parts, ", ")
}
