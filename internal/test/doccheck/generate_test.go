package doccheck

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	library = "github.com/clatter-go/clatter"
	scratch = "example.com/snippets"
)

// standard lists the packages that a snippet may use without importing them.
var standard = strings.Fields(`bufio bytes cmp context crypto/rand crypto/sha256 crypto/tls crypto/x509 database/sql
	encoding/hex encoding/json encoding/pem errors flag fmt io io/fs iter log log/slog maps math net net/http
	net/http/httptest net/netip os os/signal path/filepath slices strconv strings sync sync/atomic syscall
	testing testing/synctest time`)

// A module is the Go source generated from the pages. It links into one binary, which runs the
// program that the environment variable DOCCHECK_PROGRAM names, or else the tests.
type module struct {
	known    map[string]string // import paths by package name
	files    map[string]string
	programs []program
	tests    []string // package.Function
	imported []string
}

// A program is a block with package main.
type program struct {
	page, pkg string
	output    string
	interrupt bool // it runs until it receives an interrupt
}

func newModule(t *testing.T) *module {
	m := &module{known: map[string]string{}, files: map[string]string{}}
	for _, name := range filesWith(t, checkout, ".go") {
		dir := path.Dir(name)
		hidden := slices.ContainsFunc(strings.Split(dir, "/"), func(part string) bool {
			return part == "internal" || part == "testdata" || part == "examples" || part == "cmd"
		})
		if !hidden && !strings.HasSuffix(name, "_test.go") {
			m.known[path.Base(dir)] = path.Join(library, dir)
		}
	}
	for _, pkg := range standard {
		m.known[path.Base(pkg)] = pkg
	}
	return m
}

var notInName = regexp.MustCompile(`[^a-z0-9]+`)

func packageOf(p page) string {
	return "page_" + notInName.ReplaceAllString(strings.ToLower(strings.TrimSuffix(strings.TrimPrefix(p.path, "docs/"), ".md")), "_")
}

// addPage adds the page's Go blocks, and its tests from testdata if it has any.
func (m *module) addPage(p page) error {
	var errs []error
	for i, b := range p.blocks {
		var err error
		switch {
		case !b.closed:
			err = errors.New("the block is not closed")
		case !b.comment && (b.lang == "" || b.lang == "golang" || b.lang == "Go"):
			err = errors.New("name the block's language: go, sh, text, ...")
		case b.lang == "go":
			err = m.addBlock(p, i)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s:%d: %w", p.path, b.line-1, err))
		}
	}
	return errors.Join(append(errs, m.addPageTests(p))...)
}

func (m *module) addBlock(p page, i int) error {
	b, pkg := p.blocks[i], packageOf(p)
	file := fmt.Sprintf("%s/line%d.go", pkg, b.line)
	code := fmt.Sprintf("//line /%s:%d:1\n%s", p.path, b.line, b.text)
	if _, err := parse(code, parser.PackageClauseOnly); err == nil {
		return m.addFile(p, i, code)
	}
	head := "package " + pkg + "\n"
	f, err := parse(head+code, 0)
	if err != nil && !b.comment {
		var again error
		if code, again = wrapStatements(b.line, code); again != nil {
			return fmt.Errorf("neither declarations (%w) nor statements (%w)", err, again)
		}
		f, err = parse(head+code, 0)
		m.files[pkg+"/statements.go"] = head + statementsFile
	}
	if err != nil {
		return err
	}
	m.files[file] = head + m.importsFor(f) + code
	if !slices.Contains(m.imported, pkg) {
		m.imported = append(m.imported, pkg)
	}
	return nil
}

// statementsFile lets a page's tests run its blocks of statements.
const statementsFile = `import ("context"; "` + library + `/node")
var statements = map[int]func(context.Context, *node.Node) error{}
`

// wrapStatements puts the statements into a function, and uses every variable that they declare.
func wrapStatements(line int, code string) (string, error) {
	f, err := parse("package p\nfunc _() {\n"+code+"}", 0)
	if err != nil {
		return "", err
	}
	code += "//line /generated:1\n"
	for _, stmt := range f.Decls[0].(*ast.FuncDecl).Body.List {
		for _, name := range declared(stmt) {
			if name != "_" && name != "err" { // an unused err is an unhandled error
				code += "_ = " + name + "\n"
			}
		}
	}
	return fmt.Sprintf("func init() { statements[%d] = func(ctx context.Context, n *node.Node) error { {\n%s}; return nil } }\n", line, code), nil
}

func declared(stmt ast.Stmt) (names []string) {
	switch s := stmt.(type) {
	case *ast.AssignStmt:
		for _, lhs := range s.Lhs {
			if id, ok := lhs.(*ast.Ident); ok && s.Tok == token.DEFINE {
				names = append(names, id.Name)
			}
		}
	case *ast.DeclStmt:
		for _, spec := range s.Decl.(*ast.GenDecl).Specs {
			if v, ok := spec.(*ast.ValueSpec); ok {
				for _, id := range v.Names {
					names = append(names, id.Name)
				}
			}
		}
	}
	return names
}

// importsFor imports the known packages that the file names and does not declare.
func (m *module) importsFor(f *ast.File) string {
	var lines []string
	ast.Inspect(f, func(n ast.Node) bool {
		if sel, ok := n.(*ast.SelectorExpr); ok {
			if id, ok := sel.X.(*ast.Ident); ok && id.Obj == nil && m.known[id.Name] != "" {
				lines = append(lines, fmt.Sprintf("import %q\n", m.known[id.Name]))
			}
		}
		return true
	})
	slices.Sort(lines)
	return strings.Join(slices.Compact(lines), "")
}

// addFile adds a block that is a whole file, as a package of its own.
func (m *module) addFile(p page, i int, code string) error {
	f, err := parse(code, 0)
	if err != nil {
		return err
	}
	pkg := fmt.Sprintf("%s_%d", packageOf(p), p.blocks[i].line)
	at := int(f.Name.Pos() - f.FileStart)
	m.files[pkg+"/file.go"] = code[:at] + pkg + code[at+len(f.Name.Name):]
	m.imported = append(m.imported, pkg)
	if f.Name.Name != "main" {
		m.addTests(pkg, f)
		return nil
	}
	m.files[pkg+"/main.go"] = "package " + pkg + "\nfunc Main() { main() }\n"
	rest := slices.DeleteFunc(slices.Clone(p.blocks[i+1:]), func(b block) bool { return b.comment })
	if len(rest) == 0 || rest[0].lang != "text" {
		return errors.New("a program must be followed by a text block with its output")
	}
	interrupt := i > 0 && p.blocks[i-1].comment && p.blocks[i-1].lang == "runs until interrupted"
	m.programs = append(m.programs, program{page: p.path, pkg: pkg, output: rest[0].text, interrupt: interrupt})
	return nil
}

// addPageTests compiles testdata/PACKAGE.go into the page's package, where it can call the page's
// functions. The helpers in testdata/shared.go come with it.
func (m *module) addPageTests(p page) error {
	pkg := packageOf(p)
	for _, name := range []string{pkg + ".go", "shared.go"} {
		from := "internal/test/doccheck/testdata/" + name
		src, err := fs.ReadFile(checkout, from)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		code := "//line /" + from + ":1:1\n" + strings.Replace(string(src), "package page\n", "package "+pkg+"\n", 1)
		f, err := parse(code, 0)
		if err != nil {
			return err
		}
		m.files[pkg+"/"+name] = code
		m.files[pkg+"/statements.go"] = "package " + pkg + "\n" + statementsFile // shared.go needs it, also on a page without statements
		m.addTests(pkg, f)
	}
	if !slices.Contains(m.imported, pkg) { // the page has no Go blocks
		m.imported = append(m.imported, pkg)
	}
	return nil
}

func (m *module) addTests(pkg string, f *ast.File) {
	for _, d := range f.Decls {
		if fn, ok := d.(*ast.FuncDecl); ok && fn.Recv == nil && strings.HasPrefix(fn.Name.Name, "Test") {
			m.tests = append(m.tests, pkg+"."+fn.Name.Name)
		}
	}
}

// driver returns the module's package main.
func (m *module) driver() string {
	var imports, programs, tests string
	for _, p := range m.programs {
		programs += fmt.Sprintf("case %q: %s.Main()\n", p.pkg, p.pkg)
	}
	for _, name := range m.tests {
		tests += fmt.Sprintf("{Name: %q, F: %s},\n", name, name)
	}
	for _, pkg := range m.imported {
		blank := "_"
		if strings.Contains(programs+tests, " "+pkg+".") {
			blank = ""
		}
		imports += fmt.Sprintf("import %s %q\n", blank, scratch+"/"+pkg)
	}
	return fmt.Sprintf(`package main
import ("os"; "testing")
%s
func main() {
	switch os.Getenv("DOCCHECK_PROGRAM") {
	%s
	case "":
		testing.Main(func(want, name string) (bool, error) { return want == name, nil }, []testing.InternalTest{%s}, nil, nil)
	}
}
`, imports, programs, tests)
}

func parse(code string, mode parser.Mode) (*ast.File, error) {
	return parser.ParseFile(token.NewFileSet(), "", code, mode)
}

func TestBlocksThatCannotBeCheckedAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		"```\nx := 1\n```":                           "p.md:1: name the block's language",
		"\n```go\nx := 1":                            "p.md:2: the block is not closed",
		"```go\nf(...)\n```":                         "neither declarations",
		"```go\npackage main\nfunc main() {}\n```\n": "must be followed by a text block",
	} {
		require.ErrorContains(t, newModule(t).addPage(parsePage("p.md", text)), want)
	}
}
