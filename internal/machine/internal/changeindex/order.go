package changeindex

import (
	"slices"
	"strings"
)

// nameOrder finds names by prefix in a set that only grows. Every write of a key adds to one and few
// queries read it, so it keeps sorted runs, which cost a fraction of a tree's insertions.
type nameOrder struct {
	runs   [][]string // each sorted, and longer than the next
	recent []string   // fewer than shortestRun, not sorted
}

const shortestRun = 256

// add enters a name that is not there yet.
func (o *nameOrder) add(name string) {
	o.recent = append(o.recent, name)
	if len(o.recent) < shortestRun {
		return
	}
	run := slices.Clone(o.recent)
	slices.Sort(run)
	for last := len(o.runs) - 1; last >= 0 && len(o.runs[last]) <= len(run); last-- {
		run, o.runs[last], o.runs = mergeNames(o.runs[last], run), nil, o.runs[:last]
	}
	o.runs, o.recent = append(o.runs, run), o.recent[:0]
}

func (o *nameOrder) sorted() []string {
	all := slices.Clone(o.recent)
	slices.Sort(all)
	for _, run := range slices.Backward(o.runs) {
		all = mergeNames(run, all)
	}
	return all
}

// anyWithPrefix reports whether match is true of a name that starts with prefix.
func (o *nameOrder) anyWithPrefix(prefix string, match func(string) bool) bool {
	for _, run := range o.runs {
		for i, _ := slices.BinarySearch(run, prefix); i < len(run) && strings.HasPrefix(run[i], prefix); i++ {
			if match(run[i]) {
				return true
			}
		}
	}
	for _, name := range o.recent {
		if strings.HasPrefix(name, prefix) && match(name) {
			return true
		}
	}
	return false
}

func mergeNames(a, b []string) []string {
	all := make([]string, 0, len(a)+len(b))
	for len(a) > 0 && len(b) > 0 {
		if b[0] < a[0] {
			a, b = b, a
		}
		all, a = append(all, a[0]), a[1:]
	}
	return append(append(all, a...), b...)
}
