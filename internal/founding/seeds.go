package founding

import "slices"

// holdSeeds returns nil if no other group of nodes with the same seeds can bootstrap beside ids, or has a
// cluster behind the seeds (protocol 7).
//
// That is so if ids advertise a majority of the seeds. A forwarded seed never counts toward that
// majority, because a load balancer can show different nodes to different groups. Instead, all Expect
// nodes must account for every seed, and one of two things must hold: they advertise a seed, which no
// other group then accounts for, or the seeds have led to each of them, which shows that no balancer
// pins this node to one backend.
func (r *Rules) holdSeeds(ids []Identity) error {
	advertised, open, hidden := r.sortSeeds(ids)
	switch {
	case len(r.Seeds) == 0 || advertised > len(r.Seeds)/2:
		return nil
	case len(open) > 0:
		return r.lacks("%d of the %d addresses in Join are advertised by the new nodes, and bootstrap needs a majority of them while %v may lead to other nodes",
			advertised, len(r.Seeds), open[:min(len(open), 9)])
	case len(ids) < r.Expect:
		return r.lacks("%d of %d nodes in sight, and a bootstrap through forwarded addresses needs all of them", len(ids), r.Expect)
	case advertised == 0 && hidden != "":
		return r.hides(hidden)
	}
	return nil
}

// sortSeeds returns how many seeds ids advertise, the other seeds that may lead to unknown nodes, and
// the name of one of ids to which no forwarded seed has led.
func (r *Rules) sortSeeds(ids []Identity) (advertised int, open []string, hidden string) {
	addrs := make(map[string]bool, len(ids))
	for _, id := range ids {
		addrs[id.Addr] = true
	}
	var reached []string
	for _, seed := range r.Seeds {
		switch behind, forwarded := r.Forwards[seed]; {
		case addrs[seed]:
			advertised++
		case forwarded:
			reached = append(reached, behind...)
		default:
			open = append(open, seed)
		}
	}
	if i := slices.IndexFunc(ids, func(i Identity) bool { return !slices.Contains(reached, i.Addr) }); i >= 0 {
		hidden = ids[i].Name
	}
	return advertised, open, hidden
}

func (r *Rules) hides(name string) error {
	return r.lacks("Join never leads to %s, so it may hide a cluster too: let the load balancer reach all nodes without session affinity, or list advertised addresses", name)
}
