package table

import (
	"maps"
	"slices"
)

// Allocated adds what the allocator rounds up, on average for the worst sizes.
func Allocated(bytes uint64) uint64 { return bytes + bytes/8 }

// AlwaysAdmitted is how many sessions, and how many workers, are admitted at any usage. After the limit
// was lowered far below the usage, a new node can still delete, finish tasks or raise it again.
const AlwaysAdmitted = 1000

// MaxPage is the most entries in a page of names, sessions or queues.
const MaxPage = 1000

// Clone copies what is kept of a message, whose bytes belong to raft's entry and would
// keep all of that alive.
func Clone(b []byte) []byte { return append([]byte(nil), b...) }

// SortedKeys gives a map the one order that every replica sees.
func SortedKeys[K ~uint64 | ~string, V any](m map[K]V) []K {
	return slices.Sorted(maps.Keys(m))
}
