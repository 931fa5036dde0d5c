// Package matrix tests every public feature under every operating condition, in fake time.
// It contains only tests; see docs/test-matrix.md.
package matrix
