// Package costtest holds the allocation counts of common operations, and benchmarks the same operations.
// It also checks that dropped names and departed nodes leave nothing behind.
// It is a package of its own because the counts include every goroutine of the process.
package costtest
