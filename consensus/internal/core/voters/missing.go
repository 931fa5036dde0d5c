package voters

import (
	"slices"
	"time"
)

// missingAfter is how long the cluster has too few standbys before that is reported. It outlasts
// the time in which a newcomer settles, is added and answers.
const missingAfter = 30 * time.Second

// MissingStandbys returns the names of the nodes that should follow the log and do not, sorted, once
// there have been too few standbys for a while. It counts only nodes that run and may vote, and no
// more of them than there are standbys to fill. It is asked after Next.
func (p *Pilot) MissingStandbys(v *View) []string {
	voters, lacking := v.voters(), p.want(v)
	var idle []string
	for _, n := range v.Nodes {
		if !v.eligible(&n) || slices.ContainsFunc(voters, func(s Seat) bool { return s.ID == n.ID }) {
			continue
		}
		if slices.ContainsFunc(v.Seats, func(s Seat) bool { return s.ID == n.ID && !p.stalled(v, &s, supplanted) }) {
			lacking--
		} else {
			idle = append(idle, n.Name)
		}
	}
	slices.Sort(idle)
	idle = idle[:max(0, min(lacking, len(idle)))]
	since(&p.lacking, len(idle) > 0, v.Now)
	if p.lacking < 0 || v.Now-p.lacking < missingAfter {
		return nil
	}
	return idle
}
