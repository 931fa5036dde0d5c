package permit

import "slices"

// Kinds returns every kind that has names, sorted.
func Kinds() []Kind {
	kinds := []Kind{Key, Lock, Election, Semaphore, Fence, Counter, Limiter, Queue, OnceKey}
	for i := range reserved {
		kinds = append(kinds, reserved[i].kind)
	}
	slices.Sort(kinds)
	return slices.Compact(kinds)
}
