//go:build !linux

package netns

import "testing"

// Run skips the test: network namespaces exist only on Linux.
func Run(t *testing.T, _ func(t *testing.T)) {
	t.Helper()
	t.Skip(skipReason + ", which only Linux has")
}
