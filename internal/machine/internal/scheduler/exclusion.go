package scheduler

import (
	"cmp"
	"slices"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// MaxExcluded is the most readers of one task.
const MaxExcluded = 16

// Exclusion keeps a task from the workers that have one reader, because they cannot decode it.
//
// A reader describes only the payload's type, and a deploy may change the code that decodes it. From cluster version
// 5 on, a refusal therefore does not bind the sessions that were opened after the one that made it. A task still
// needs only one exclusion for any number of equal workers.
type Exclusion struct {
	Reader uint64
	UpTo   command.SessionID // the newest session that it applies to; 0 is all, as before version 5
}

func compareExclusions(a, b Exclusion) int {
	return cmp.Or(cmp.Compare(a.Reader, b.Reader), cmp.Compare(a.UpTo, b.UpTo))
}

// Excluded is the sorted exclusions of a task.
type Excluded []Exclusion

// Compare is a total order.
func (all Excluded) Compare(o Excluded) int { return slices.CompareFunc(all, o, compareExclusions) }

// Covers reports whether all workers that c excludes are excluded already.
func (all Excluded) Covers(c Exclusion) bool {
	return slices.ContainsFunc(all, func(o Exclusion) bool { return o.Reader == c.Reader && (o.UpTo == 0 || c.UpTo <= o.UpTo) })
}

// With returns a copy in which c replaces the other generations of its reader. If there are too many, it has only c.
func (all Excluded) With(c Exclusion) (more Excluded, overflow bool) {
	more = slices.DeleteFunc(slices.Clone(all), func(o Exclusion) bool { return o.Reader^c.Reader <= command.ReaderGeneration })
	if len(more) == MaxExcluded {
		return Excluded{c}, true
	}

	more = append(more, c)
	slices.SortFunc(more, compareExclusions)
	return more, false
}

// Fields codes them for a snapshot.
func (all *Excluded) Fields(k *codec.Coder) {
	var readers []uint64
	for _, c := range *all {
		readers = append(readers, c.Reader)
	}
	codec.Uint64s(k, &readers)

	for i, reader := range readers {
		if k.Reading {
			*all = append(*all, Exclusion{Reader: reader})
		}
		if k.Has(version.Fifth) {
			k.Uint64((*uint64)(&(*all)[i].UpTo))
		}
	}
}
