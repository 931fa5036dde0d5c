package voters

import (
	"cmp"
	"slices"
)

// Setting is the number of voters that one member is configured with.
type Setting struct {
	Voters int
	Boot   uint64 // follows the clock at the member's start
}

// Target returns the number of voters that the cluster aims at, or 0 without settings. It is the
// largest value among the most recently started majority of the members. So the result does not
// depend on who leads, one new node raises it, and one mistyped node cannot lower it.
func Target(settings []Setting) (voters int) {
	newest := slices.Clone(settings)
	slices.SortFunc(newest, func(a, b Setting) int { return cmp.Compare(b.Boot, a.Boot) })
	for _, s := range newest {
		if s.Boot >= newest[len(newest)/2].Boot {
			voters = max(voters, s.Voters)
		}
	}
	return voters
}

// SetTarget changes Settings.Voters.
func (p *Pilot) SetTarget(voters int) { p.set.Voters = voters }
