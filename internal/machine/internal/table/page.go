package table

import (
	"cmp"
	"slices"
)

// PageOfNames returns the first matching keys of some maps in order: limit of them, and [MaxPage]
// at most or for 0. It visits every key, but keeps only one page.
func PageOfNames[V any](limit uint64, match func(string) bool, from ...map[string]V) (names []string, more bool) {
	most := int(min(cmp.Or(limit, MaxPage), MaxPage))
	for _, m := range from {
		for name := range m {
			if (len(names) > most && name >= names[most]) || !match(name) {
				continue
			}
			if at, found := slices.BinarySearch(names, name); !found {
				names = slices.Insert(names[:min(len(names), most)], at, name)
			}
		}
	}
	return names[:min(len(names), most)], len(names) > most
}
