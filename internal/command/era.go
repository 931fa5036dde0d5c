package command

// Era is the part of a cluster's history between two restores. A restore renumbers all keys, but keeps the
// counter of each revision, which is its distance from the start of its era.
type Era struct {
	// Incarnation rises with every restore.
	Incarnation uint64 `json:"incarnation"`

	// Start lies below the revisions of the era, and no earlier one is higher. It is 0 in a cluster that has the
	// incarnation in the upper bits of its revisions, as all have below version.SmallNumbers.
	Start Rev `json:"start,omitempty,string"`
}

// EraOfScan returns the era in which a page of QueryScan, QueryChildren or QueryRange was read.
func EraOfScan(page Result) Era {
	if page.Token == 0 {
		return Era{Incarnation: IncarnationOf(page.Rev)}
	}
	return Era{Incarnation: page.N, Start: Rev(page.Token)}
}

// Mark adds the era to a page, for [EraOfScan].
func (e Era) Mark(page Result) Result {
	if e.Start != 0 && page.Code == OK {
		page.Token, page.N = Token(e.Start), e.Incarnation
	}
	return page
}

// Follows reports whether r was issued before the restore that began the era.
func (e Era) Follows(r Rev) bool { return r <= e.Rev(0) }

// Counter returns the counter of a revision of the era.
func (e Era) Counter(r Rev) uint64 {
	if e.Start == 0 {
		return uint64(r) & (1<<CounterBits - 1)
	}
	return uint64(r - min(r, e.Start))
}

// Rev returns the revision of the era that has a counter.
func (e Era) Rev(counter uint64) Rev {
	if e.Start == 0 {
		return Rev(e.Incarnation<<CounterBits + counter)
	}
	return e.Start + Rev(counter)
}
