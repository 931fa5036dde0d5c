package shard

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/workqueue/internal/placement"
)

const (
	// A new member plans only when no other has joined for settleQuiet, or after settleLimit. Otherwise
	// the first node of a fleet would start all shards, and give most of them away again.
	settleQuiet = 250 * time.Millisecond
	settleLimit = 2 * time.Second

	batchesPerSecond = 10
	maxBatch         = 1000 // optional moves

	// manyGroups is the number of groups on the planner's node from which small ones are spread over nodes
	// that join. With fewer, the moves would cost more than the imbalance.
	manyGroups = 4
)

// planner writes the plan while this node is the longest-serving member. Each write is conditional on
// the revision of its page, so it needs no lock. Grace times start again under a new planner.
type planner struct {
	*worker
	nextBatch time.Time
	graces    map[grace]time.Time // when each ends

	// Memory that is reused between steps.
	placer placement.Placer
	shards []placement.Shard
	byPage [pageCount][]int // indexes into the names of the shards
}

// grace identifies a node that is away, or a shard on a detour to a node.
type grace struct{ node, shard string }

func (p *planner) run(ctx context.Context) {
	p.settle(ctx)
	for ctx.Err() == nil {
		s := p.view()
		var due <-chan time.Time
		if s.err != nil || s.specRev == 0 || s.planner() != p.host.Name() {
			p.graces = nil
		} else {
			now := time.Now()
			if err := p.step(ctx, s, now); err != nil && !errors.Is(err, kv.ErrConflict) {
				p.failed(ctx, "cannot store the plan of a shard group", err)
				continue
			}
			due = p.alarm(now)
		}
		select {
		case <-s.replaced:
		case <-due:
		case <-ctx.Done():
		}
	}
}

func (p *planner) settle(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, settleLimit)
	defer cancel()
	var quiet <-chan time.Time
	for members := 0; ; {
		s := p.view()
		if len(s.members) > members {
			members, quiet = len(s.members), time.After(settleQuiet)
		}
		select {
		case <-s.replaced:
		case <-quiet:
			return
		case <-ctx.Done():
			return
		}
	}
}

// alarm returns a timer for the first batch or end of a grace time after now, or nil.
func (p *planner) alarm(now time.Time) <-chan time.Time {
	times := slices.DeleteFunc(append(slices.Collect(maps.Values(p.graces)), p.nextBatch), func(t time.Time) bool { return !t.After(now) })
	if len(times) == 0 {
		return nil
	}
	return time.After(time.Until(slices.MinFunc(times, time.Time.Compare)))
}

// step computes the next plan and stores the pages that differ.
func (p *planner) step(ctx context.Context, s *state, now time.Time) error {
	budget := 0
	if !now.Before(p.nextBatch) {
		budget = int(min(max(p.cfg.MoveRate/batchesPerSecond, 1), maxBatch))
	}
	nodes, shards := p.problem(s)
	p.expire(s, shards, now)
	p.placer.Spread = p.runningGroups() >= manyGroups
	slots, moves := p.placer.Place(nodes, shards, budget)
	if moves > 0 {
		p.nextBatch = now.Add(time.Duration(float64(moves) / p.cfg.MoveRate * float64(time.Second)))
	}
	return p.write(ctx, p.changedPages(s, slots))
}

// expire forgets the homes and detours whose grace time is over.
func (p *planner) expire(s *state, shards []placement.Shard, now time.Time) {
	graces := map[grace]time.Time{}
	over := func(g grace) bool {
		end, known := p.graces[g]
		if !known {
			end = now.Add(p.cfg.Grace)
		}
		graces[g] = end
		return !now.Before(end)
	}
	for i := range shards {
		sh := &shards[i]
		if sh.Home != "" && !s.members[sh.Home].takesShards() && over(grace{node: sh.Home}) {
			sh.Home = ""
		}
		if sh.Detour != "" && over(grace{sh.Detour, sh.Name}) {
			sh.Slot = sh.Settled()
		}
	}
	p.graces = graces
}

// write stores pages in as few transactions as their size allows, and waits for the view to show them.
func (p *planner) write(ctx context.Context, pages []kv.Entry) error {
	for len(pages) > 0 {
		n, size := 1, len(pages[0].Value)
		for ; n < len(pages) && size+len(pages[n].Value) <= kv.MaxValue/4; n++ {
			size += len(pages[n].Value)
		}
		rev, err := p.store.Txn(ctx, func(tx *kv.Tx) error {
			for _, e := range pages[:n] {
				tx.Put(e.Key, e.Value, kv.IfRev(e.Rev))
			}
			return nil
		})
		if err != nil {
			return err
		}
		p.catchUp(ctx, rev)
		pages = pages[n:]
	}
	return nil
}

// problem returns the input of [placement.Placer.Place]. The shards are ordered by page, so that a batch of
// moves changes few pages: every node has to receive and decode each of them.
func (p *planner) problem(s *state) (nodes []placement.Node, shards []placement.Shard) {
	nodes, stuck := p.nodes(s)
	for i := range p.byPage {
		p.byPage[i] = p.byPage[i][:0]
	}
	names := s.names()
	for rank, name := range names {
		i := pageOf(name)
		p.byPage[i] = append(p.byPage[i], rank)
	}
	p.shards = p.shards[:0]
	for i, ranks := range p.byPage {
		for _, rank := range ranks {
			name := names[rank]
			d, slot := s.defined[name], s.pages[i].slot(name)
			owner := s.members[slot.Owner()]
			p.shards = append(p.shards, placement.Shard{Slot: slot, Name: name, Rank: rank, Weight: d.Weight, Labels: d.Labels, Pin: cmp.Or(stuck.stays[name], s.pins[name]), Avoid: stuck.avoids[name], Failed: owner != nil && owner.Troubles[name].GaveUp})
		}
	}
	return nodes, p.shards
}

// nodes returns the nodes that take shards, and what their stuck functions mean for single shards.
// Each group has an order of its own, so that small groups do not all prefer the same nodes.
func (p *planner) nodes(s *state) (nodes []placement.Node, stuck obstacles) {
	stuck = obstacles{stays: map[string]string{}, avoids: map[string][]string{}}
	rank := func(node string) uint64 { return placement.Hash(p.name + "/" + node) }
	for _, name := range slices.SortedFunc(maps.Keys(s.members), func(a, b string) int { return cmp.Compare(rank(a), rank(b)) }) {
		if m := s.members[name]; m.takesShards() {
			n := placement.Node{Name: name, Weight: m.Weight, Cap: m.Cap, Labels: m.Labels, Drained: s.drained[name]}
			stuck.add(s, &n)
			nodes = append(nodes, n)
		}
	}
	return nodes, stuck
}

// changedPages returns the pages that differ from the stored ones, each with the revision that it replaces.
// The slots are in the order of the last problem.
func (p *planner) changedPages(s *state, slots []placement.Slot) (pages []kv.Entry) {
	end := 0
	for n, ranks := range p.byPage {
		old, start := s.pages[n], end
		end += len(ranks)
		if len(ranks) == len(old.slots) && slices.EqualFunc(p.shards[start:end], slots[start:end], func(sh placement.Shard, slot placement.Slot) bool {
			stored := old.slots[sh.Name]
			return stored != nil && *stored == slot
		}) {
			continue
		}
		next := make(map[string]*placement.Slot, len(ranks))
		for i := start; i < end; i++ {
			next[p.shards[i].Name] = &slots[i]
		}
		pages = append(pages, kv.Entry{Key: pageKey(n), Value: encodePage(next), Rev: old.rev})
	}
	return pages
}
