package doccheck

import (
	"bytes"
	"context"
	"flag"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

var onlyPage = flag.String("page", "", "check the snippets of this page only, for example docs/guides/locks.md")

// patience only turns a hang into a failure. No check depends on speed.
const patience = 3 * time.Minute

func TestSnippets(t *testing.T) {
	testsize.Large(t)
	m := newModule(t)
	for _, name := range filesWith(t, checkout, ".md") {
		if (name == "README.md" || strings.HasPrefix(name, "docs/")) && (*onlyPage == "" || *onlyPage == name) {
			assert.NoError(t, m.addPage(readPage(t, name)))
		}
	}
	if *onlyPage == "" {
		requirePageTestsAreUsed(t, m)
	} else {
		require.FileExists(t, filepath.Join(root, *onlyPage))
	}
	binary, exports := build(t, m)
	for _, problem := range droppedErrors(t, m.files, exports) {
		t.Error(problem)
	}
	for _, p := range m.programs {
		t.Run(p.pkg, func(t *testing.T) {
			t.Parallel()
			checkOutput(t, binary, p)
		})
		if p.page == gettingStarted {
			t.Run("three processes", func(t *testing.T) {
				t.Parallel()
				followGettingStarted(t, binary, p)
			})
		}
	}
	for _, name := range m.tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			out, err := exec.CommandContext(ctx, binary, "-test.v", "-test.run", name).CombinedOutput()
			require.NoError(t, err, "%s", out)
			require.Contains(t, string(out), "--- PASS: "+name)
		})
	}
}

// requirePageTestsAreUsed fails when a page was renamed and its tests would silently stop running.
func requirePageTestsAreUsed(t *testing.T, m *module) {
	names, err := filepath.Glob("testdata/page_*.go")
	require.NoError(t, err)
	require.NotEmpty(t, names)
	for _, name := range names {
		file := filepath.Base(name)
		_, used := m.files[strings.TrimSuffix(file, ".go")+"/"+file]
		require.True(t, used, "%s belongs to no page", name)
	}
}

// build compiles the module outside the checkout and without the network. It returns the binary, and
// the export data of each package.
func build(t *testing.T, m *module) (binary string, exports map[string]string) {
	dir := t.TempDir()
	write := func(name, text string) {
		name = filepath.Join(dir, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o700))
		require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
	}
	goTool := func(args ...string) string {
		var stderr bytes.Buffer
		cmd := exec.CommandContext(t.Context(), "go", args...)
		cmd.Dir, cmd.Stderr = dir, &stderr
		cmd.Env = append(cmd.Environ(), "GOPROXY=off", "GOWORK=off", "GOFLAGS="+os.Getenv("GOFLAGS")+" -mod=readonly -buildvcs=false")
		out, err := cmd.Output()
		require.NoError(t, err, "go %s:\n%s", args[0], &stderr)
		return string(out)
	}
	for name, text := range m.files {
		write(name, text)
	}
	write("main.go", m.driver())
	for _, name := range []string{"go.mod", "go.sum"} {
		text, err := fs.ReadFile(checkout, name)
		require.NoError(t, err)
		write(name, string(text))
	}
	abs, err := filepath.Abs(root)
	require.NoError(t, err)
	goTool("mod", "edit", "-module", scratch, "-require", library+"@v0.0.0", "-replace", library+"="+abs)

	binary = filepath.Join(dir, "snippets.exe")
	goTool("build", "-ldflags=-s -w", "-o", binary, ".")
	exports = map[string]string{}
	for line := range strings.Lines(goTool("list", "-deps", "-export", "-f", "{{.ImportPath}} {{.Export}}", ".")) {
		pkg, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		exports[pkg] = file
	}
	return binary, exports
}

func checkOutput(t *testing.T, binary string, p program) {
	running := start(t, binary, p, t.TempDir())
	if !p.interrupt {
		require.NoError(t, running.Wait())
		require.Equal(t, anyClock(p.output), anyClock(running.Stdout.String()), "%s: the program's output", p.page)
		return
	}
	lines := strings.Count(p.output, "\n")
	await(t, "the program's output", func() bool { return strings.Count(running.Stdout.String(), "\n") >= lines })
	require.NoError(t, running.Stop(os.Interrupt))
	got := strings.SplitAfter(running.Stdout.String(), "\n")[:lines]
	require.Equal(t, anyClock(p.output), anyClock(strings.Join(got, "")), "%s: the start of the program's output", p.page)
}

// anyClock hides the tokens and IDs in an output, which a new cluster starts from the clock.
func anyClock(output string) string {
	return regexp.MustCompile(`\d{16,}`).ReplaceAllString(output, "TOKEN")
}
