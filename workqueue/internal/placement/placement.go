// Package placement decides which node should run which shard. It is pure: it has no clock, no
// randomness and no I/O. A wrong decision costs balance or availability, and never exclusiveness,
// which rests on locks.
package placement

import (
	"cmp"
	"fmt"
	"slices"
)

// Node is a node that takes part.
type Node struct {
	Name    string
	Weight  int // 0 counts as 1
	Cap     int // shards at most; 0 is no limit
	Labels  map[string]string
	Drained bool // it keeps only the shards that no other node can take
	Used    int  // places under Cap that something other than the given shards takes
	Overdue int  // further places that are given out only if shards would otherwise wait

	load int64 // of the shards that it is going to have, including those of a Summary
}

// Matches reports whether have contains all labels of want.
func Matches(have, want map[string]string) bool {
	for k, v := range want {
		if got, ok := have[k]; !ok || got != v {
			return false
		}
	}
	return true
}

// Slot is where a shard is placed. It is stored as JSON.
type Slot struct {
	// Node is the node whose load the shard counts towards, or "" while it waits.
	Node string `json:"node,omitempty"`
	// Home is a node that has gone, and gets the shard back if it returns.
	Home string `json:"home,omitempty"`
	// Detour runs the shard because it failed on Node. It still counts towards Node, so that a
	// broken node is not sent healthy shards in exchange.
	Detour string `json:"detour,omitempty"`
	// Chosen marks a shard that is on Node for a reason. Balancing moves it last.
	Chosen bool `json:"chosen,omitempty"`
}

// Owner returns the node that should run the shard, or "".
func (s Slot) Owner() string { return cmp.Or(s.Detour, s.Node) }

// Settled returns the slot with its detour made permanent.
func (s Slot) Settled() Slot { return Slot{Node: s.Detour, Home: s.Home, Chosen: true} }

// Shard is a shard and its current slot.
type Shard struct {
	Slot
	Name   string
	Weight int               // 0 counts as 1
	Labels map[string]string // that its node must have
	Pin    string            // the node that runs it whenever it can
	Avoid  []string          // nodes that get it only if shards would otherwise wait, or by Pin
	Failed bool              // its owner has given up on it
	Rank   int               // among equal shards, the lowest gets a node first, and then the first by name
}

// Placer keeps memory, but no decisions, between placements. The zero value is ready to use.
type Placer struct {
	// Spread lets a node without shards take one from a later node, although the balance is no better.
	Spread bool

	items []item
	slots []Slot
}

// Place returns the next slot of each shard, and how many optional moves that takes, which is at
// most budget. A move is optional if the current owner could go on running the shard. Repeated
// calls reach a placement that does not change. Among equal nodes, earlier ones get
// shards first. The slots are valid until the next call.
func (pl *Placer) Place(nodes []Node, shards []Shard, budget int) (slots []Slot, moves int) {
	pl.items, pl.slots = slices.Grow(pl.items[:0], len(shards))[:len(shards)], slices.Grow(pl.slots[:0], len(shards))[:len(shards)]
	p, waiting := pl.fill(nodes, shards, true)
	if waiting > 0 && p.restricted {
		var fewest int
		if p, fewest = pl.fill(nodes, shards, false); fewest >= waiting {
			p, _ = pl.fill(nodes, shards, true)
		}
	}
	p.balance(budget)
	if pl.Spread {
		p.spread()
	}
	p.detour()
	slots = pl.slots
	for i := range p.items {
		it := &p.items[i]
		slots[i] = p.slot(it)
		if owner := p.byName[it.Owner()]; it.fits(owner) && slots[i].Owner() != owner.Name {
			if moves >= budget {
				slots[i] = it.Slot
				continue
			}
			moves++
		}
	}
	return slots, moves
}

// fill gives each shard a node if it can, and returns how many wait. Only a strict placement respects
// Node.Overdue and Shard.Avoid.
func (pl *Placer) fill(nodes []Node, shards []Shard, strict bool) (p *problem, waiting int) {
	p = newProblem(nodes, shards, pl.items, strict)
	p.keep()
	p.assign()
	waiting = len(shards)
	for _, b := range p.bins {
		waiting -= len(b.items)
	}
	return p, waiting
}

// bin is a node with the shards that it is going to have.
type bin struct {
	Node
	index  int
	items  []*item
	guests int // shards on a detour to this node
}

func (b *bin) hasRoom() bool { return b.Cap == 0 || len(b.items)+b.guests+b.Used < b.Cap }

// cost is the growth of load²/weight for each unit of weight that is added; a negative one gives the
// saving of a removal. Placement minimizes the sum, which makes loads proportional to weights.
func (b *bin) cost(weight int) float64 { return float64(2*b.load+int64(weight)) / float64(b.Weight) }

// item is a shard with the node that it is going to have.
type item struct {
	Shard
	*class
	from, to, via *bin
	position      int // in to.items
	pinned        bool
}

// class is shared by the shards that need the same labels and avoid the same nodes.
type class struct {
	matches []bool // by bin.index
	choices int
	full    bool // no room can be made
}

func (c *class) fits(b *bin) bool    { return b != nil && c.matches[b.index] }
func (c *class) allowed(b *bin) bool { return c.fits(b) && !b.Drained }
func (c *class) accepts(b *bin) bool { return c.allowed(b) && b.hasRoom() }

func (it *item) moveTo(b *bin) {
	if old := it.to; old != nil {
		last := old.items[len(old.items)-1]
		old.items[it.position], last.position = last, it.position
		old.items = old.items[:len(old.items)-1]
		old.load -= int64(it.Weight)
	}
	it.to, it.position = b, len(b.items)
	b.items = append(b.items, it)
	b.load += int64(it.Weight)
}

type problem struct {
	bins       []*bin
	byName     map[string]*bin
	items      []item
	restricted bool // by Node.Overdue or Shard.Avoid
}

func newProblem(nodes []Node, shards []Shard, items []item, strict bool) *problem {
	p := &problem{byName: map[string]*bin{}, items: items}
	for i, n := range nodes {
		n.Weight = max(n.Weight, 1)
		if strict && n.Overdue > 0 {
			n.Used, p.restricted = n.Used+n.Overdue, true
		}
		p.bins = append(p.bins, &bin{Node: n, index: i, items: make([]*item, 0, len(shards)/len(nodes)*9/8)})
		p.byName[n.Name] = p.bins[i]
	}
	classes := map[string]*class{}
	for i, s := range shards {
		if !strict || slices.Contains(s.Avoid, s.Pin) {
			s.Avoid = nil
		}
		p.restricted = p.restricted || len(s.Avoid) > 0
		key := s.classKey()
		if classes[key] == nil {
			classes[key] = p.classOf(s.Labels, s.Avoid)
		}
		c := classes[key]
		if s.Detour != "" && !c.allowed(p.byName[s.Node]) {
			s.Slot = s.Settled()
		}
		s.Weight = max(s.Weight, 1)
		p.items[i] = item{Shard: s, class: c, from: p.byName[s.Node]}
	}
	return p
}

func (s *Shard) classKey() string {
	if len(s.Labels)+len(s.Avoid) == 0 {
		return ""
	}
	return fmt.Sprintf("%q%q", s.Labels, s.Avoid)
}

func (p *problem) classOf(labels map[string]string, avoid []string) *class {
	c := &class{matches: make([]bool, len(p.bins))}
	for i, b := range p.bins {
		c.matches[i] = Matches(b.Labels, labels) && !slices.Contains(avoid, b.Name)
		if c.matches[i] {
			c.choices++
		}
	}
	return c
}

// keep places the shards that have a claim to a node. Under a cap, the stronger claims come first.
func (p *problem) keep() {
	for i := range p.items {
		if it := &p.items[i]; it.accepts(p.byName[it.Pin]) {
			it.moveTo(p.byName[it.Pin])
			it.pinned = true
		}
	}
	for _, returning := range []bool{false, true} {
		for i := range p.items {
			it := &p.items[i]
			switch home := p.byName[it.Home]; {
			case it.to != nil || returning != (home != nil):
			case it.accepts(home):
				it.moveTo(home)
			case it.accepts(it.from):
				it.moveTo(it.from)
			}
		}
	}
}

// assign places the remaining shards: first those with the fewest choices, and then the heaviest.
func (p *problem) assign() {
	var open []*item
	for i := range p.items {
		if p.items[i].to == nil {
			open = append(open, &p.items[i])
		}
	}
	slices.SortStableFunc(open, func(a, b *item) int {
		return cmp.Or(a.choices-b.choices, b.Weight-a.Weight, a.Rank-b.Rank, cmp.Compare(a.Name, b.Name))
	})
	for _, it := range open {
		to := p.cheapest(it)
		if to == nil && !it.full {
			to = p.makeRoom(it.class, make([]bool, len(p.bins)))
			it.full = to == nil
		}
		if to == nil && it.fits(it.from) && it.from.hasRoom() { // it is drained
			to = it.from
		}
		if to != nil {
			it.moveTo(to)
		}
	}
}

func (p *problem) cheapest(it *item) (best *bin) {
	for _, b := range p.bins {
		if it.accepts(b) && (best == nil || b.cost(it.Weight) < best.cost(it.Weight)) {
			best = b
		}
	}
	return best
}

// makeRoom frees a place for a shard of class c, by moving shards that have other choices. It is the
// search for an augmenting path in bipartite matching.
func (p *problem) makeRoom(c *class, visited []bool) *bin {
	var full []*bin
	for _, b := range p.bins {
		if c.allowed(b) && !visited[b.index] {
			visited[b.index], full = true, append(full, b)
		}
	}
	for _, b := range full {
		for _, other := range b.items {
			if other.pinned || other.class == c {
				continue
			}
			to := p.cheapest(other)
			if to == nil {
				to = p.makeRoom(other.class, visited)
			}
			if to != nil {
				other.moveTo(to)
				return b
			}
		}
	}
	return nil
}

// detour sends each failed shard to the next node in an order of its own, so that it tries them all.
func (p *problem) detour() {
	for _, failed := range []bool{false, true} {
		for i := range p.items {
			it := &p.items[i]
			if it.Failed != failed || it.pinned || it.to == nil || it.to != it.from {
				continue
			}
			via := p.byName[it.Detour]
			if failed {
				via = p.successor(it)
			}
			if via != it.to && it.accepts(via) {
				it.via = via
				via.guests++
			}
		}
	}
}

func (p *problem) successor(it *item) (next *bin) {
	start := Hash(it.Name+"/"+it.Owner()) + 1
	var least uint64
	for _, b := range p.bins {
		if distance := Hash(it.Name+"/"+b.Name) - start; (b == it.to || it.accepts(b)) && (next == nil || distance < least) {
			next, least = b, distance
		}
	}
	return next
}

func (p *problem) slot(it *item) (s Slot) {
	if it.to != nil {
		s.Node, s.Chosen = it.to.Name, it.Chosen && it.to == it.from
	}
	if it.via != nil {
		s.Detour = it.via.Name
	}
	if home := cmp.Or(it.Home, it.Node); p.byName[home] == nil {
		s.Home = home
	}
	return s
}
