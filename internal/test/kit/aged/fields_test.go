package aged_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/machine"
)

// A stored field is identified by the calls through which it reaches the coder. So there is no list of
// fields that could fall behind, and a type that is stored in two places must be set in both. The calls
// count from the record on, because a table may reach its records in several ways.

// field is what became of one stored field while a state was encoded.
type field struct {
	path   []runtime.Frame // outermost first, without the frames of the coder
	set    bool
	places []*place
}

// place counts the values of a field that were written with one call stack, in one section.
type place struct {
	field   *field
	offset  int // of the first
	written int
}

// observe encodes m. It returns the fields that were written, and the lines that ran on the way to them.
func observe(m *machine.Machine) (fields []*field, ran map[line]bool) {
	type stack [24]uintptr
	byStack, byPath := map[stack]*place{}, map[string]*field{}
	ran = map[line]bool{}
	k := codec.Writer([]byte{m.ClusterVersion}, m.ClusterVersion)
	ahead := sectionsOf(m.Encode())
	k.Observe(func(zero bool, offset int) {
		for ; len(ahead) > 0 && offset >= ahead[0].from; ahead = ahead[1:] {
			clear(byStack) // two tables of one type have the same stacks
		}
		var s stack
		n := runtime.Callers(2, s[:])
		p := byStack[s]
		if p == nil {
			path := pathOf(slices.Clone(s[:n]), ran)
			var key string
			for _, frame := range path {
				key += fmt.Sprint(frame.PC, frame.Line, " ") // one line may have several calls
			}
			if byPath[key] == nil {
				byPath[key] = &field{path: path}
				fields = append(fields, byPath[key])
			}
			p = &place{field: byPath[key], offset: offset}
			byStack[s], p.field.places = p, append(p.field.places, p)
		}
		p.field.set, p.written = p.field.set || !zero, p.written+1
	})
	m.Fields(&k)
	return fields, ran
}

// pathOf returns the frames that identify a field, and adds all lines of the stack to ran.
func pathOf(stack []uintptr, ran map[line]bool) (path []runtime.Frame) {
	inRecord := true
	for frames, more := runtime.CallersFrames(stack), true; more; {
		var f runtime.Frame
		switch f, more = frames.Next(); {
		case strings.HasSuffix(f.Function, "codec.(*Image).Write"), strings.HasSuffix(f.Function, "codec.(*Coder).Section"):
			inRecord = false
		case strings.Contains(f.Function, "/internal/machine"), strings.Contains(f.Function, "/internal/command."):
			if ran[line{f.File, f.Line}] = true; inRecord {
				path = append(path, f)
			}
		}
	}
	slices.Reverse(path)
	return path
}

// source gives the text and the syntax of the files that frames refer to.
type source struct {
	t     *testing.T
	set   *token.FileSet
	files map[string]*ast.File
	lines map[string][]string
}

func newSource(t *testing.T) *source {
	return &source{t, token.NewFileSet(), map[string]*ast.File{}, map[string][]string{}}
}

func (s *source) file(path string) *ast.File {
	if s.files[path] == nil {
		text, err := os.ReadFile(path)
		require.NoError(s.t, err, "the test needs the source: build it without -trimpath")
		s.files[path], err = parser.ParseFile(s.set, path, text, parser.SkipObjectResolution)
		require.NoError(s.t, err)
		s.lines[path] = strings.Split(string(text), "\n")
	}
	return s.files[path]
}

// unset describes the fields that were only ever written as zero, by the lines on their paths.
func (s *source) unset(fields []*field) (all []string) {
	for _, f := range fields {
		if f.set {
			continue
		}
		var steps []string
		for _, frame := range f.path {
			s.file(frame.File)
			steps = append(steps, strings.TrimSpace(s.lines[frame.File][frame.Line-1]))
		}
		last := f.path[len(f.path)-1]
		all = append(all, fmt.Sprintf("%s:%d: %s", last.File, last.Line, strings.Join(steps, " > ")))
	}
	return all
}

// line is a place in the source.
type line struct {
	file   string
	number int
}

// unreached describes the calls that would write a field and never ran, in the functions that wrote
// others. Such a field stands under a condition that the state never meets.
func (s *source) unreached(ran map[line]bool) (all []string) {
	for at := range ran {
		s.file(at.file)
	}
	for path, file := range s.files {
		for _, decl := range file.Decls {
			function, ok := decl.(*ast.FuncDecl)
			if !ok || function.Body == nil {
				continue
			}
			var missed []string
			anyRan := false
			for _, call := range writingCalls(function.Body) {
				at := line{path, s.set.Position(call.Pos()).Line}
				if anyRan = anyRan || ran[at]; !ran[at] {
					missed = append(missed, fmt.Sprintf("%s:%d: %s", at.file, at.number, types.ExprString(call)))
				}
			}
			if anyRan {
				all = append(all, missed...)
			}
		}
	}
	slices.Sort(all)
	return all
}

// writingCalls returns the calls that code a value, apart from those that only run when reading.
func writingCalls(body ast.Node) (calls []*ast.CallExpr) {
	ast.Inspect(body, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CallExpr:
			if method, ok := n.Fun.(*ast.SelectorExpr); ok && len(n.Args) > 0 && codes(method) {
				calls = append(calls, n)
			}
		case *ast.BlockStmt:
			for _, statement := range n.List {
				branch, _ := statement.(*ast.IfStmt)
				switch {
				case branch != nil && tests(branch, "k.Reading", "c.Reading"):
					calls = slices.Concat(calls, writingCallsOf(branch.Init), writingCallsOf(branch.Else))
				case branch != nil && tests(branch, "!k.Reading", "!c.Reading"):
					if calls = slices.Concat(calls, writingCallsOf(branch.Init), writingCalls(branch.Body)); leaves(branch.Body) {
						return false
					}
				default:
					calls = append(calls, writingCalls(statement)...)
				}
			}
			return false
		}
		return true
	})
	return calls
}

func writingCallsOf(optional ast.Stmt) []*ast.CallExpr {
	if optional == nil {
		return nil
	}
	return writingCalls(optional)
}

// codes reports whether a function or method of this name codes a value.
func codes(f *ast.SelectorExpr) bool {
	switch name := f.Sel.Name; types.ExprString(f.X) {
	case "k", "c":
		return slices.Contains([]string{"Uint64", "Int64", "Uint32", "Uint8", "Bool", "Bytes", "String", "ClusterTime", "RealTime", "Count"}, name) ||
			strings.HasSuffix(name, "Element")
	case "codec":
		return slices.Contains([]string{"List", "Uint64s", "Strings", "Optional"}, name)
	default:
		return strings.HasSuffix(name, "Fields")
	}
}

// tests reports whether a branch is only taken under one of the conditions.
func tests(branch *ast.IfStmt, conditions ...string) bool {
	first, _, _ := strings.Cut(types.ExprString(branch.Cond), " && ")
	return slices.Contains(conditions, first)
}

// leaves reports whether a block keeps the statements after it from running.
func leaves(block *ast.BlockStmt) bool {
	switch block.List[len(block.List)-1].(type) {
	case *ast.ReturnStmt, *ast.BranchStmt:
		return true
	}
	return false
}
