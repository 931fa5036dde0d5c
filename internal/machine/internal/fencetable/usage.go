package fencetable

import "github.com/clatter-go/clatter/internal/command"

// Usage is what the table holds.
type Usage struct {
	Fences    uint64 // including those that are deleted
	Live      uint64 // fences that are not deleted
	Runs      uint64 // and waits
	NameBytes uint64
}

// Usage takes constant time.
func (t *Table) Usage() Usage {
	return Usage{Fences: uint64(len(t.byName)), Live: t.live(), Runs: t.inLine, NameBytes: t.nameBytes}
}

// Has reports whether a fence has a record, even if it is deleted.
func (t *Table) Has(name string) bool { return t.byName[name] != nil }

// LongestLine returns the most runs and waits at one fence. It visits every run.
func (t *Table) LongestLine() (longest uint64) {
	for _, runs := range t.runs {
		for _, r := range runs {
			longest = max(longest, uint64(len(r.fence.line)))
		}
	}
	return longest
}

// Run returns the fence and the token of one of the [Table.Runs] of a session. It is for tests.
func (t *Table) Run(id command.SessionID, seq uint64) (name string, token command.Token) {
	r := t.runs[id][seq]
	return r.fence.name, r.token
}
