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

	// While the plan is at rest, a step visits only the pages that have changed.
	rested    uint64 // the fleetStamp under which it came to rest, or 0
	summaries [pageCount]pageSummary

	// Memory that is reused between steps.
	placer  placement.Placer
	shards  []placement.Shard
	spans   []span              // of shards
	numbers [pageCount][]string // the numbered shards of each page
	count   int                 // of numbers
}

// pageSummary stands in for the shards of a page for as long as it has that stamp.
type pageSummary struct {
	placement.Summary
	stamp uint64
}

// span locates the shards of a page in planner.shards.
type span struct {
	page, start, end int
}

// grace identifies a node that is away, or a shard on a detour to a node.
type grace struct{ node, shard string }

func (p *planner) run(ctx context.Context) {
	p.settle(ctx)
	for ctx.Err() == nil {
		s := p.view()
		var due <-chan time.Time
		if s.err != nil || s.specRev == 0 || s.planner() != p.host.Name() {
			p.graces, p.rested = nil, 0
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
	p.placer.Spread = p.runningGroups() >= manyGroups
	if pages, ok := p.extend(s, now); ok {
		return p.write(ctx, pages)
	}
	budget := 0
	if !now.Before(p.nextBatch) {
		budget = int(min(max(p.cfg.MoveRate/batchesPerSecond, 1), maxBatch))
	}
	nodes, shards := p.problem(s, true)
	p.expire(s, shards, now)
	slots, moves := p.placer.Place(nodes, shards, budget)
	if moves > 0 {
		p.nextBatch = now.Add(time.Duration(float64(moves) / p.cfg.MoveRate * float64(time.Second)))
	}
	pages := p.changedPages(s, slots)
	p.rested = 0
	if budget > 0 && len(pages) == 0 {
		p.rested = s.fleetStamp
		p.summarize(s)
	}
	return p.write(ctx, pages)
}

// extend plans only the pages that have changed, so that the cost of an Add does not grow with the group.
// It returns false unless the plan was at rest, and no shard that has a node needs to move.
func (p *planner) extend(s *state, now time.Time) (pages []kv.Entry, ok bool) {
	if p.rested != s.fleetStamp {
		return nil, false
	}
	for _, end := range p.graces {
		if !now.Before(end) {
			return nil, false
		}
	}
	nodes, shards := p.problem(s, false)
	if slices.ContainsFunc(shards, func(sh placement.Shard) bool { return p.startsGrace(s, &sh) }) {
		return nil, false
	}
	rest := placement.Summary{}
	for i, summary := range p.summaries {
		if summary.stamp == s.stamps[i] {
			rest.Merge(summary.Summary)
		}
	}
	slots, ok := p.placer.Extend(nodes, shards, rest)
	if !ok {
		return nil, false
	}
	if pages = p.changedPages(s, slots); len(pages) == 0 {
		p.summarize(s)
	}
	return pages, true
}

// startsGrace reports whether a shard has a home or a detour that expire has not seen yet.
func (p *planner) startsGrace(s *state, sh *placement.Shard) bool {
	return (sh.Home != "" && !s.members[sh.Home].takesShards() && p.graces[grace{node: sh.Home}].IsZero()) ||
		(sh.Detour != "" && p.graces[grace{sh.Detour, sh.Name}].IsZero())
}

// summarize records the pages of the last problem, which must have needed no change.
func (p *planner) summarize(s *state) {
	for _, span := range p.spans {
		p.summaries[span.page] = pageSummary{placement.Summarize(p.shards[span.start:span.end]), s.stamps[span.page]}
	}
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

// problem returns the input of [placement.Placer.Place], with all pages or with those that have no current
// summary. The shards are ordered by page, so that a batch of moves changes few pages: every node has to
// receive and decode each of them.
func (p *planner) problem(s *state, all bool) (nodes []placement.Node, shards []placement.Shard) {
	nodes, stuck := p.nodes(s)
	p.shards, p.spans = p.shards[:0], p.spans[:0]
	for i := range pageCount {
		if !all && p.summaries[i].stamp == s.stamps[i] {
			continue
		}
		start := len(p.shards)
		for _, name := range p.namesIn(s, i) {
			d, slot := s.defined[i][name], s.pages[i].slot(name)
			owner := s.members[slot.Owner()]
			sh := placement.Shard{
				Slot: slot, Name: name, Weight: d.Weight, Labels: d.Labels, Pin: cmp.Or(stuck.stays[name], s.pins[name]),
				Avoid: stuck.avoids[name], Failed: owner != nil && owner.Troubles[name].GaveUp,
			}
			if s.count > 0 {
				sh.Rank = indexOf(name)
			}
			p.shards = append(p.shards, sh)
		}
		p.spans = append(p.spans, span{i, start, len(p.shards)})
	}
	return nodes, p.shards
}

// namesIn returns the shards of a page, in order.
func (p *planner) namesIn(s *state, page int) []string {
	if s.count == 0 {
		return slices.Sorted(maps.Keys(s.defined[page]))
	}
	if p.count != s.count {
		p.count, p.numbers = s.count, [pageCount][]string{}
		for _, name := range s.numbers {
			i := pageOf(name)
			p.numbers[i] = append(p.numbers[i], name)
		}
	}
	return p.numbers[page]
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
	for _, span := range p.spans {
		old, start, end := s.pages[span.page], span.start, span.end
		if end-start == len(old.slots) && slices.EqualFunc(p.shards[start:end], slots[start:end], func(sh placement.Shard, slot placement.Slot) bool {
			stored := old.slots[sh.Name]
			return stored != nil && *stored == slot
		}) {
			continue
		}
		next := make(map[string]*placement.Slot, end-start)
		for i := start; i < end; i++ {
			next[p.shards[i].Name] = &slots[i]
		}
		pages = append(pages, kv.Entry{Key: pageKey(span.page), Value: encodePage(next), Rev: old.rev})
	}
	return pages
}
