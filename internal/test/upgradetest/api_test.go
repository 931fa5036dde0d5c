//go:build upgrade && unix

package upgradetest

import (
	"bytes"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const module = "github.com/clatter-go/clatter"

// requireKept fails the test with the facts of a release that do not hold for the checkout. The release
// must have a fact with each of the prefixes, or else the test would pass without checking it.
func requireKept(t *testing.T, released, current []string, prefixes ...string) {
	t.Helper()
	released = slices.Compact(slices.Sorted(slices.Values(released)))
	for _, prefix := range prefixes {
		require.True(t, slices.ContainsFunc(released, func(fact string) bool { return strings.HasPrefix(fact, prefix) }), "the release has no %q", prefix)
	}
	t.Logf("%d facts", len(released))
	slices.Sort(current)
	missing := slices.DeleteFunc(released, func(fact string) bool {
		_, found := slices.BinarySearch(current, fact)
		return found
	})
	if len(missing) > 0 {
		t.Errorf("the checkout has removed or changed this part of the release:\n%s", strings.Join(missing, "\n"))
	}
}

// files returns the paths of the build's files, relative to its root.
func (b *build) files(t *testing.T) (paths []string) {
	require.NoError(t, fs.WalkDir(os.DirFS(b.dir), ".", func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			paths = append(paths, path)
		}
		return err
	}))
	return paths
}

// modules returns the directories of the build's modules.
func (b *build) modules(t *testing.T) (dirs []string) {
	for _, file := range b.files(t) {
		if path.Base(file) == "go.mod" {
			dirs = append(dirs, path.Dir(file))
		}
	}
	return dirs
}

// unpublished matches the paths that users cannot import.
var unpublished = regexp.MustCompile(`(^|/)(internal|cmd|testdata|robfigtest)(/|$)`)

// A test in package tidy holds each build's api.txt to its source.
func TestTheDocumentedNamesOfThePreviousReleaseRemain(t *testing.T) {
	t.Parallel()
	names := func(b *build) []string {
		text := readFile(t, filepath.Join(b.dir, "internal/test/tidy/testdata/api.txt"))
		return strings.Split(strings.TrimSpace(string(text)), "\n")
	}
	everyLatestRelease(t, func(t *testing.T, r *build) {
		requireKept(t, names(r), names(checkout), "node.Start func", "node.Config.Dir ", "node.Node.Ready ")
	})
}

var exampleFile = regexp.MustCompile(`^examples/.*\.go$|example[^/]*_test\.go$`)

// coveredByAStep has the Example functions of the release, by package, that an upgrade step in the changelog covers.
// They are only compiled.
var coveredByAStep = map[string]string{
	"node/ui": "Example", // its visitor needs the key
}

// The examples stand for a user's module, which began with the release and its dependencies.
func TestTheExamplesOfAReleaseWorkWithTheCheckout(t *testing.T) {
	t.Parallel()
	everyLatestRelease(t, func(t *testing.T, r *build) {
		user, modules := t.TempDir(), r.modules(t)
		write := func(file string, text []byte) {
			require.NoError(t, os.MkdirAll(filepath.Join(user, path.Dir(file)), 0o700))
			require.NoError(t, os.WriteFile(filepath.Join(user, file), text, 0o600))
		}
		for _, file := range r.files(t) {
			nested := slices.ContainsFunc(modules, func(dir string) bool { return strings.HasPrefix(file, dir+"/") })
			if nested || !exampleFile.MatchString(file) || strings.HasPrefix(file, "consensus/bft/") {
				continue
			}
			text := readFile(t, filepath.Join(r.dir, file))
			if !strings.HasSuffix(file, "_test.go") || !unpublished.MatchString(file) && strings.Contains(string(text), "\nfunc Example") {
				for name := range strings.FieldsSeq(coveredByAStep[path.Dir(file)]) {
					text = bytes.Replace(text, []byte("func "+name+"()"), []byte("func _()"), 1)
				}
				write(file, text)
			}
		}
		write("go.mod", readFile(t, filepath.Join(r.dir, "go.mod")))
		write("go.sum", append(readFile(t, filepath.Join(r.dir, "go.sum")), readFile(t, filepath.Join(checkout.dir, "go.sum"))...))
		run(t, "go", "-C", user, "mod", "edit", "-module", "user", "-require", module+"@v0.0.0", "-replace", module+"="+checkout.dir)
		require.Contains(t, run(t, "go", "-C", user, "test", "-mod=mod", "-vet=off", "-ldflags=-w", "-count=1", "-timeout=5m", "-v", "-run=^Example", "./..."), "--- PASS: Example")
	})
}
