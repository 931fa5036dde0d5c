// Package costtest holds the allocation counts of common operations, and benchmarks the same operations.
// It is a package of its own because the counts include every goroutine of the process.
package costtest
