// Package testsize lets a test choose how much work it does. There are four sizes:
//
//	go test -short ./...              the fast tests
//	go test ./...                     also the medium tests
//	CLATTER_TESTS=all go test ./...   also the large tests, as in .ci/run
//	CLATTER_TESTS=long go test ./...  all tests, with longer sweeps, as in .ci/long
//
// The size is an environment variable because go test ./... fails in packages that lack a flag.
package testsize

import (
	"flag"
	"os"
	"testing"
)

const variable = "CLATTER_TESTS"

// Pick returns the extent of a sweep, such as a number of seeds. It can be a flag's default.
func Pick[T any](usual, long T) T {
	if os.Getenv(variable) == "long" {
		return long
	}
	return usual
}

// All reports whether large tests run without being selected. A test can use it to leave out its large part.
func All() bool { return os.Getenv(variable) != "" && !testing.Short() }

// Medium skips the test under -short. Use it from about 0.1 s.
func Medium(t testing.TB) {
	t.Helper()
	_ = os.Getenv(variable) // go test's cache misses what Pick reads for a flag, before the tests start
	if testing.Short() {
		t.Skip("skipped with -short")
	}
}

// Large skips the test unless CLATTER_TESTS is set or -run selects it. Use it from about 0.3 s, if
// [Pick] cannot make the test smaller. Every public package and every example must keep a test in the default run.
func Large(t testing.TB) {
	t.Helper()
	Medium(t)
	LargeRaced(t)
}

// LargeRaced is [Large] for a test that .ci/run also runs under the race detector. That step
// sets CLATTER_TESTS and passes -short, so -short does not skip the test.
func LargeRaced(t testing.TB) {
	t.Helper()
	switch size := os.Getenv(variable); size {
	case "all", "long":
	case "":
		if flag.Lookup("test.run").Value.String() == "" {
			t.Skip("a large test: select it with -run, or set " + variable + "=all")
		}
	default:
		t.Fatalf("%s is %q: use all or long, or unset it", variable, size)
	}
}
