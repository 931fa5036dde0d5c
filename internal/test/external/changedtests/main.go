// Command changedtests lists the tests that are new or changed since a commit, for .ci/repeat.
//
//	changedtests REPOSITORY COMMIT
//
// Each line has a directory, a test's name, and the build constraint of its file if there is one, separated by tabs.
// A test has changed if the text of its function has. Uncommitted files count.
package main

import (
	"cmp"
	"errors"
	"fmt"
	"go/ast"
	"go/build/constraint"
	"go/doc"
	"go/parser"
	"go/token"
	"io/fs"
	"log"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// test is a function that go test runs.
type test struct {
	dir, name  string
	constraint string // of its file
	text       string
}

func main() {
	log.SetFlags(0)
	if len(os.Args) != 3 {
		log.Fatal("usage: changedtests REPOSITORY COMMIT")
	}
	tests, err := changed(os.Args[1], os.Args[2])
	if err != nil {
		log.Fatal("changedtests: ", err)
	}
	for _, t := range tests {
		fmt.Printf("%s\t%s\t%s\n", t.dir, t.name, t.constraint)
	}
}

// changed returns the tests of the work tree that the commit does not have. One that has only moved within its
// directory is left out.
func changed(repository, commit string) ([]test, error) {
	diff := []string{"diff", "--name-only", "--no-renames", "-z"}
	old, errOld := testFiles(repository, append(diff, "--diff-filter=a", commit)...)
	tracked, errTracked := testFiles(repository, append(diff, commit)...)
	untracked, errUntracked := testFiles(repository, "ls-files", "--others", "--exclude-standard", "-z")
	if err := cmp.Or(errOld, errTracked, errUntracked); err != nil {
		return nil, err
	}

	known := map[test]bool{}
	for _, file := range old {
		source, err := git(repository, "show", commit+":"+file)
		if err != nil {
			return nil, err
		}
		tests, _ := testsIn(file, source) // if the file was broken, its tests count as new
		for _, t := range tests {
			known[t] = true
		}
	}

	var found []test
	for _, file := range slices.Compact(slices.Sorted(slices.Values(append(tracked, untracked...)))) {
		source, err := os.ReadFile(filepath.Join(repository, file))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return nil, err
		}
		tests, err := testsIn(file, string(source))
		if err != nil {
			return nil, err
		}
		found = append(found, slices.DeleteFunc(tests, func(t test) bool { return known[t] })...)
	}
	return found, nil
}

var testName = regexp.MustCompile(`^(Test|Fuzz)($|\P{Ll})`)

// testsIn returns the tests, the fuzz targets and the Examples with an output that a file declares.
func testsIn(file, source string) ([]test, error) {
	source = strings.ReplaceAll(source, "\r\n", "\n")
	set := token.NewFileSet()
	syntax, err := parser.ParseFile(set, file, source, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}

	examples := map[string]bool{}
	for _, e := range doc.Examples(syntax) {
		examples["Example"+e.Name] = e.Output != "" || e.EmptyOutput
	}
	var condition string
	for line := range strings.Lines(source[:set.Position(syntax.Package).Offset]) {
		if constraint.IsGoBuild(line) {
			condition = strings.TrimSpace(strings.TrimPrefix(line, "//go:build"))
		}
	}

	var tests []test
	for _, decl := range syntax.Decls {
		f, ok := decl.(*ast.FuncDecl)
		if !ok || f.Recv != nil || f.Name.Name == "TestMain" {
			continue
		}
		if name := f.Name.Name; testName.MatchString(name) || examples[name] {
			text := source[set.Position(f.Pos()).Offset:set.Position(f.End()).Offset]
			tests = append(tests, test{dir: path.Dir(file), name: name, constraint: condition, text: text})
		}
	}
	return tests, nil
}

// testFiles returns the test files among those that a git command lists.
func testFiles(repository string, args ...string) ([]string, error) {
	out, err := git(repository, append(args, "--", "*_test.go", ":(exclude,glob)**/testdata/**")...)
	return strings.FieldsFunc(out, func(r rune) bool { return r == 0 }), err
}

func git(repository string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.Command("git", args...)
	cmd.Dir, cmd.Stderr = repository, &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w: %s", args[0], err, strings.TrimSpace(stderr.String()))
	}
	return string(out), nil
}
