package placement

import (
	"cmp"
	"slices"
)

// balance moves shards from the fullest nodes to the emptiest, until no move improves the balance
// or it has disturbed budget shards. Every move lowers the sum that [bin.cost] describes, so it ends.
func (p *problem) balance(budget int) {
	sources := slices.DeleteFunc(slices.Clone(p.bins), func(b *bin) bool { return b.Drained })
	targets := slices.Clone(sources)
	var load, weight float64
	for _, b := range sources {
		load, weight = load+float64(b.load), weight+float64(b.Weight)
	}
	for {
		slices.SortFunc(sources, func(a, b *bin) int { return cmp.Or(cmp.Compare(b.cost(-1), a.cost(-1)), a.index-b.index) })
		slices.SortFunc(targets, func(a, b *bin) int { return cmp.Or(cmp.Compare(a.cost(1), b.cost(1)), a.index-b.index) })
		it, to := nextMove(sources, targets, load/weight)
		if it == nil {
			return
		}
		if it.to == it.from {
			budget--
			if budget < 0 {
				return
			}
		}
		it.moveTo(to)
	}
}

// nextMove returns a move that improves the balance, or nil. share is the fair load for a weight of 1.
func nextMove(sources, targets []*bin, share float64) (*item, *bin) {
	for _, from := range sources {
		for _, to := range targets {
			if to.cost(1) >= from.cost(-1) {
				break
			}
			if !to.hasRoom() {
				continue
			}
			if it := pick(from, to, share); it != nil {
				return it, to
			}
		}
	}
	return nil, nil
}

// pick chooses the shard to move. It prefers the heaviest that takes neither node past its fair
// load, and else the lightest, because overshooting would need further moves.
func pick(from, to *bin, share float64) (best *item) {
	gap := min(float64(from.load)-share*float64(from.Weight), share*float64(to.Weight)-float64(to.load))
	misfit := func(it *item) int {
		if float64(it.Weight) <= gap {
			return -it.Weight
		}
		return it.Weight
	}
	for _, it := range from.items {
		if it.pinned || !it.fits(to) || to.cost(it.Weight) >= from.cost(-it.Weight) {
			continue
		}
		if best == nil || cmp.Or(it.reluctance(to)-best.reluctance(to), misfit(it)-misfit(best)) < 0 {
			best = it
		}
	}
	return best
}

// reluctance ranks the harm of moving the shard to b.
func (it *item) reluctance(b *bin) int {
	switch {
	case it.from == b: // that cancels a move
		return 0
	case it.from != it.to: // it moves anyway
		return 1
	case it.Chosen || it.Detour != "":
		return 4
	case it.Home != "":
		return 2
	}
	return 3
}

// spread gives the shards of a small group to the first nodes, whenever those have joined. Every move
// goes to an earlier node and leaves the balance no worse, so repeated placements come to rest.
func (p *problem) spread() {
	for i, to := range p.bins {
		for _, from := range slices.Backward(p.bins[i+1:]) {
			if to.load > 0 {
				break
			}
			if j := slices.IndexFunc(from.items, func(it *item) bool {
				free := !it.pinned && !it.Chosen && !it.Failed && it.Detour == "" && it.Home == ""
				return free && it.accepts(to) && to.cost(it.Weight) <= from.cost(-it.Weight)
			}); j >= 0 {
				from.items[j].moveTo(to)
			}
		}
	}
}
