package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyNewAndChangedTestsAreListed(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) {
		require.NoError(t, os.MkdirAll(filepath.Join(dir, filepath.Dir(name)), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	run := func(args ...string) {
		_, err := git(dir, append([]string{"-c", "user.name=test", "-c", "user.email=test@example.com"}, args...)...)
		require.NoError(t, err)
	}
	write("a/a_test.go", "package a\nfunc TestSame(t *T) {}\nfunc TestChanged(t *T) { _ = `\n}\n`; one() }\nfunc TestDeleted(t *T) {}\n")
	write("a/gone_test.go", "package a\nfunc TestMoved(t *T) {\n}\n")
	run("init", "-q")
	run("add", "-A")
	run("commit", "-qm", "first")

	write("a/a_test.go", "package a\n// A new comment.\nfunc TestSame(t *T) {}\nfunc TestChanged(t *T) { _ = `\n}\n`; two() }\n")
	write("a/moved_test.go", "package a\r\nfunc TestMoved(t *T) {\r\n}\r\nfunc FuzzNew(f *F) {}\r\n")
	run("rm", "-q", "a/gone_test.go")
	run("add", "-A")
	run("commit", "-qm", "second")
	write("b/größe_test.go", `//go:build upgrade && unix

		package b
		func TestMain(m *M) {}
		func Testify() {}
		func (s suite) TestMethod() {}
		func BenchmarkNew(b *B) {}
		func ExampleSilent() {}
		func Example() {
			// Output: text
		}`)
	write("b/testdata/fixture_test.go", "no Go")

	tests, err := changed(dir, "HEAD~")
	require.NoError(t, err)
	for i := range tests {
		tests[i].text = ""
	}
	require.Equal(t, []test{
		{dir: "a", name: "TestChanged"},
		{dir: "a", name: "FuzzNew"},
		{dir: "b", name: "Example", constraint: "upgrade && unix"},
	}, tests)

	write("a/a_test.go", "package a\nfunc TestBroken(")
	_, err = changed(dir, "HEAD")
	require.ErrorContains(t, err, "a/a_test.go:2")
	_, err = changed(dir, "nowhere")
	require.ErrorContains(t, err, "nowhere")
}
