package changeindex

import (
	"slices"
	"sort"
	"strings"

	"github.com/clatter-go/clatter/internal/command"
)

// Blur removes the names that no longer exist and last changed at or before rev. exists reports whether any
// name that exists has a prefix.
//
// Such a name becomes a range around its shortest prefix that no existing name has. So the index keeps one
// byte more than the existing names show, and its answers about those stay the same. The ends of wider ranges
// are blurred whatever their revision, because changes in between may renew that for ever.
func (x *Index) Blur(rev command.Rev, exists func(prefix string) bool) {
	var ranges []nameRange
	blur := func(r nameRange) nameRange {
		if r.lo == r.hi && r.rev > rev {
			return r
		}
		return nameRange{r.lo[:shownBytes(r.lo, exists)], roundUp(r.hi, shownBytes(r.hi, exists)), r.rev}
	}
	keepExact := func(names []nameRange) (kept []nameRange) {
		for _, r := range names {
			if wide := blur(r); wide != r {
				ranges = append(ranges, wide)
			} else {
				kept = append(kept, r)
			}
		}
		return kept
	}

	newest, sealed := keepExact(x.listNewest()), keepExact(x.sealed)
	for _, r := range x.merged {
		ranges = append(ranges, blur(r))
	}
	slices.SortFunc(ranges, func(a, b nameRange) int { return strings.Compare(a.lo, b.lo) })

	*x = Index{sealed: sealed, merged: coarsen(union(ranges, nil))}
	for _, r := range newest {
		x.insert(r.lo, r.rev)
	}
}

// shownBytes returns the length of the shortest prefix of name that does not exist, or that of name.
func shownBytes(name string, exists func(prefix string) bool) int {
	if exists(name) {
		return len(name)
	}
	return sort.Search(len(name), func(n int) bool { return n > 0 && !exists(name[:n]) })
}

// roundUp returns a string that is not below name, and has only 0xff after the first n bytes.
func roundUp(name string, n int) string {
	for n < len(name) && name[n] == 0xff {
		n++
	}
	if n == len(name) {
		return name
	}
	return name[:n] + "\xff"
}
