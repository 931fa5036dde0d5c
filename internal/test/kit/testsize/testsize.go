// Package testsize lets a test choose how much work it does. There are five sizes:
//
//	go test -short ./...              the fast tests
//	go test ./...                     also the medium tests
//	CLATTER_TESTS=2/7 go test ./...   also the second of seven parts of the large tests, as in .ci/run
//	CLATTER_TESTS=all go test ./...   also all large tests, as in .ci/release-check
//	CLATTER_TESTS=long go test ./...  all tests, with longer sweeps, as in .ci/long
//
// The size is an environment variable because go test ./... fails in packages that lack a flag.
package testsize

import (
	"flag"
	"fmt"
	"hash/crc32"
	"os"
	"strings"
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

// All reports whether every large test runs without being selected. A test can use it to leave out its large part.
func All() bool { return hasAll(os.Getenv(variable)) && !testing.Short() }

func hasAll(size string) bool { return size == "all" || size == "long" }

// Medium skips the test under -short. Use it from about 0.1 s.
func Medium(t testing.TB) {
	t.Helper()
	_ = os.Getenv(variable) // go test's cache misses what Pick reads for a flag, before the tests start
	if testing.Short() {
		t.Skip("skipped with -short")
	}
}

// Large skips the test unless CLATTER_TESTS includes it or -run selects it. Use it from about 0.3 s, if
// [Pick] cannot make the test smaller. Every public package and every example must keep a test in the default run.
func Large(t testing.TB) {
	t.Helper()
	Medium(t)
	LargeRaced(t)
}

// LargeRaced is [Large] for a test that CI also runs under the race detector. The step race
// sets CLATTER_TESTS and passes -short, so -short does not skip the test.
func LargeRaced(t testing.TB) {
	t.Helper()
	included, err := includes(os.Getenv(variable), t.Name())
	if err != nil {
		t.Fatal(err)
	}
	if !included && flag.Lookup("test.run").Value.String() == "" {
		t.Skip("a large test: select it with -run, or set " + variable + "=all")
	}
}

// includes reports whether a size has the large test of that name.
func includes(size, name string) (bool, error) {
	if size == "" || hasAll(size) {
		return size != "", nil
	}

	var part, parts uint32
	if _, err := fmt.Sscanf(size+"\n", "%d/%d\n", &part, &parts); err != nil || part < 1 || part > parts {
		return false, fmt.Errorf("%s is %q: use all, long or a part such as 2/7, or unset it", variable, size)
	}
	top, _, _ := strings.Cut(name, "/") // a subtest in another part than its parent would never run
	return crc32.ChecksumIEEE([]byte(top))%parts == part-1, nil
}
