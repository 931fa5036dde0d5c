package founding

import (
	"fmt"
	"slices"
)

// unanimous reports whether a quorum of Expect is not enough: among more nodes than Expect, two such
// quorums need not share a node. Failed nodes count here, because they may only be cut off.
func (r *Rules) unanimous() bool { return r.SeedsComplete || len(r.Seen) >= r.Expect }

// Participants returns the other nodes that a proposer asks.
func (r *Rules) Participants() []Candidate {
	return slices.DeleteFunc(slices.Clone(r.Seen), func(c Candidate) bool { return c.Gone && r.unanimous() })
}

// everyone returns nil if ids are at least Expect, include every running candidate, and leave no seed
// that could lead to another node. A majority of the seeds would not do: the list may have grown since
// the others bootstrapped from it.
func (r *Rules) everyone(ids []Identity) error {
	if need := max(r.Expect, len(r.Participants())+1); len(ids) < need {
		return r.lacks("%d of the %d nodes that founding needs (Expect %d), and %s", len(ids), need, r.Expect, r.leads())
	}
	because := fmt.Sprintf("%d nodes are in sight and Expect is %d", len(r.Seen)+1, r.Expect)
	if r.SeedsComplete {
		because = "JoinComplete is set"
	}
	if !r.SeedsListed || len(r.Seeds) == 0 {
		return r.lacks("%s, so bootstrap needs a Join that resolves without errors and is not lan://", because)
	}
	advertised, open, hidden := r.sortSeeds(ids)
	open = slices.DeleteFunc(open, func(seed string) bool { return slices.Contains(r.Bystanders, seed) })
	switch {
	case len(open) > 0:
		return r.lacks("%s, so bootstrap waits until %v answer or Join no longer lists them", because, open[:min(len(open), 9)])
	case advertised == 0 && hidden != "":
		return r.hides(hidden)
	}
	return nil
}
