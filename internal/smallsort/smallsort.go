// Package smallsort sorts slices with little machine code. slices.SortFunc adds 10 to 30 KB to
// a binary for each struct type that it sorts; these functions share one implementation. They
// are slower and allocate, so use them off hot paths.
package smallsort

import (
	"iter"
	"slices"
	"sort"
)

// Func is like slices.SortFunc.
func Func[T any](s []T, cmp func(a, b T) int) {
	if len(s) > 1 {
		sort.Slice(s, func(i, j int) bool { return cmp(s[i], s[j]) < 0 })
	}
}

// Collect is like slices.SortedFunc.
func Collect[T any](seq iter.Seq[T], cmp func(a, b T) int) []T {
	s := slices.Collect(seq)
	Func(s, cmp)
	return s
}
