package tidy

import (
	"go/ast"
	"go/token"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// functions returns what has a body and is no test, and the file of each.
func functions(files []*source) (all []*ast.FuncDecl, in []*source) {
	for _, f := range files {
		for _, d := range f.text.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok && fn.Body != nil && !f.test {
				all, in = append(all, fn), append(in, f)
			}
		}
	}
	return all, in
}

func TestNothingNestsDeeperThanFour(t *testing.T) {
	files, _ := tree(t)
	all, in := functions(files)
	var depths []int
	for i, fn := range all {
		d := depth(fn.Body)
		require.LessOrEqual(t, d, 4, "%s: %s", in[i].path, fn.Name.Name)
		depths = append(depths, d)
	}
	slices.Sort(depths)
	require.LessOrEqual(t, depths[len(depths)*9/10], 2, "nine functions of ten")
}

// depth counts the blocks that one has to keep in mind: else if is as deep as its if.
func depth(n ast.Node) (deepest int) {
	ast.Inspect(n, func(c ast.Node) bool {
		if c == nil || c == n {
			return c != nil
		}
		switch c := c.(type) {
		case *ast.IfStmt:
			deepest = max(deepest, 1+depth(c.Body))
			if next, chained := c.Else.(*ast.IfStmt); chained {
				deepest = max(deepest, depth(&ast.BlockStmt{List: []ast.Stmt{next}}))
			} else if c.Else != nil {
				deepest = max(deepest, 1+depth(c.Else))
			}
			return false
		case *ast.ForStmt, *ast.RangeStmt, *ast.SwitchStmt, *ast.TypeSwitchStmt, *ast.SelectStmt, *ast.FuncLit:
			deepest = max(deepest, 1+depth(c))
			return false
		}
		return true
	})
	return deepest
}

// A goroutine is started by the Go of a WaitGroup, or says itself that it has ended.
func TestEveryGoroutineIsWaitedFor(t *testing.T) {
	files, set := tree(t)
	all, _ := functions(files)
	for _, fn := range all {
		ast.Inspect(fn.Body, func(n ast.Node) bool {
			if n, ok := n.(*ast.GoStmt); ok {
				require.True(t, tells(n.Call), "%s: nobody can learn that it has ended", set.Position(n.Pos()))
			}
			return true
		})
	}
}

func tells(call *ast.CallExpr) (does bool) {
	ast.Inspect(call, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SendStmt:
			does = true
		case *ast.CallExpr:
			does = does || slices.Contains([]string{"close", "Done"}, called(n))
		}
		return !does
	})
	return does
}

func called(n *ast.CallExpr) string {
	switch fn := n.Fun.(type) {
	case *ast.Ident:
		return fn.Name
	case *ast.SelectorExpr:
		return fn.Sel.Name
	}
	return ""
}

func TestEveryMutexSaysWhatItGuards(t *testing.T) {
	files, set := tree(t)
	for _, f := range files {
		if f.test {
			continue
		}
		ast.Inspect(f.text, func(n ast.Node) bool {
			field, ok := n.(*ast.Field)
			if !ok {
				return true
			}
			if kind, ok := field.Type.(*ast.SelectorExpr); ok && strings.HasSuffix(kind.Sel.Name, "Mutex") {
				require.True(t, field.Doc != nil || field.Comment != nil, "%s", set.Position(n.Pos()))
			}
			return true
		})
	}
}

// wide lists the packages that show more than 60 names, with the reason.
var wide = map[string]string{
	"consensus":      "the engine is for package node and the client for who builds primitives; the errors are everybody's",
	"consensus/lock": "locks, locks for readers, semaphores and fences share one kind of hold, its options and its errors",
	"node":           "the front door has a method for each thing that there is",
	"workqueue":      "who handles a task needs the queue, its settings, the task's options and the ends that a handler can ask for",
}

func TestEveryPublicPackageIsSmallAndHasAnExample(t *testing.T) {
	files, _ := tree(t)
	names, examples := map[string]int{}, map[string]bool{}
	for _, f := range files {
		public := f.text.Name.Name != "main" && !strings.Contains("/"+f.room+"/", "/internal/")
		if public && !f.test {
			names[f.room] += len(exported(f.text))
		}
		for _, d := range f.text.Decls {
			fn, ok := d.(*ast.FuncDecl)
			examples[f.room] = examples[f.room] || f.test && ok && strings.HasPrefix(fn.Name.Name, "Example")
		}
	}
	for room, n := range names {
		require.True(t, examples[room], "%s has no example that runs", room)
		require.True(t, n <= 60 || wide[room] != "", "%s shows %d names", room, n)
	}
}

// exported lists the names that a file adds to the face of its package.
func exported(f *ast.File) (names []string) {
	add := func(id *ast.Ident) {
		if id.IsExported() {
			names = append(names, id.Name)
		}
	}
	for _, d := range f.Decls {
		switch d := d.(type) {
		case *ast.FuncDecl:
			if d.Recv == nil || ast.IsExported(receiver(d)) {
				add(d.Name)
			}
		case *ast.GenDecl:
			for _, s := range d.Specs {
				switch s := s.(type) {
				case *ast.TypeSpec:
					add(s.Name)
				case *ast.ValueSpec:
					for _, id := range s.Names {
						add(id)
					}
				}
			}
		}
	}
	return names
}

// below are the rows of the house's bar that the tree does not reach: what it must not sink
// below instead, in per cent unless it says otherwise, and why it is not more. CI prints the
// figures of all rows.
var below = []struct {
	row       string
	bar, held int
	why       string
	is        func(files []*source, set *token.FileSet) int
}{
	{"comment lines for each line of code", 30, 22, "a comment gives a reason or a danger; what a name says is not said again, and the rules of a room stand once, in its package comment", func(files []*source, _ *token.FileSet) int {
		words, code := comments(files)
		return 100 * len(words) / code
	}},
	{"lines that give a reason, in a thousand of code", 30, 18, "the same: functions of nine lines rarely need one of their own", func(files []*source, _ *token.FileSet) int {
		words, code := comments(files)
		reasons := 0
		for _, line := range words {
			if reason.MatchString(line) {
				reasons++
			}
		}
		return 1000 * reasons / code
	}},
	{"code in cores", 25, 22, "the rooms speak to disks, sockets and members, and a decision that can be taken without them is in a core already", func(files []*source, _ *token.FileSet) int {
		inside, all := 0, 0
		for _, f := range files {
			if !f.test && f.text.Name.Name != "main" {
				all += f.lines
				if under(f.room, cores...) {
					inside += f.lines
				}
			}
		}
		return 100 * inside / all
	}},
	{"lines of functions without an effect of their own", 75, 67, "most methods of a room take the mutex that guards what they touch, which is an effect", func(files []*source, set *token.FileSet) int {
		all, _ := functions(files)
		calm, lines := 0, 0
		for _, fn := range all {
			n := set.Position(fn.End()).Line - set.Position(fn.Pos()).Line + 1
			if lines += n; !acts(fn) {
				calm += n
			}
		}
		return 100 * calm / lines
	}},
}

func TestWhatIsBelowTheBarSinksNoFurther(t *testing.T) {
	files, set := tree(t)
	for _, b := range below {
		got := b.is(files, set)
		t.Logf("%s: %d, the bar is %d: %s", b.row, got, b.bar, b.why)
		require.GreaterOrEqual(t, got, b.held, "%s", b.row)
	}
}

var reason = regexp.MustCompile(`(?i)\b(because|since|or else|otherwise|so that|must|never|always)\b`)

// comments returns the lines of all comments, and how many lines are code.
func comments(files []*source) (words []string, code int) {
	for _, f := range files {
		if f.test {
			continue
		}
		here := 0
		for _, group := range f.text.Comments {
			for _, c := range group.List {
				words, here = append(words, c.Text), here+1
			}
		}
		code += f.lines - here
	}
	return words, code
}

// acts reports whether a function itself does more than compute: it starts, waits, locks,
// sends, or asks for the time.
func acts(fn *ast.FuncDecl) (does bool) {
	ast.Inspect(fn.Body, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.GoStmt, *ast.SelectStmt, *ast.SendStmt:
			does = true
		case *ast.UnaryExpr:
			does = does || n.Op == token.ARROW
		case *ast.CallExpr:
			does = does || slices.Contains([]string{"Lock", "RLock", "Wait", "Go", "Load", "Store", "Swap", "close", "Now", "Since", "Until"}, called(n))
		}
		return !does
	})
	return does
}
