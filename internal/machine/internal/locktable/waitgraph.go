package locktable

import (
	"cmp"
	"iter"
	"slices"

	"github.com/clatter-go/clatter/internal/command"
)

// The wait graph. A wait ends when those who have its lock have let go. A hold ends only
// when the calls made in its context have returned, so it depends on the waits that name
// it in their lineage, and on nothing else: without lineage nothing ever looks like a
// deadlock. Whoever took all waits of a session for waits of all its holds would refuse two
// goroutines of one node that want the same lock, each after the other.
//
// Those ahead in the line wait for the same holds and add nothing, but for one that waits for
// other locks as well. A wait that becomes a hold has nothing under it yet. So a cycle can only
// come into being when a wait does, and goes through it.
//
//	one has a, and waits for b in the context of that
//	two has b, and asks for a in the context of that: this is the goal of the search
//
// The search starts from who has a. One does not let go before its wait for b has ended,
// and that ends when two lets go. But two waits for the goal: the circle is closed.

// deadlock returns the cycle that the wait r has closed, or nil. It gives up after
// Bounds.Edges steps and lets the wait in: a deadlock among so many is left to the
// deadlines of the callers, because every replica stands still while one searches.
func (l *Table) deadlock(r *request) *command.Cycle {
	if len(r.detail().lineage) == 0 {
		return nil
	}
	s := search{goal: r, seen: map[*request][]command.Edge{r: nil}, free: map[*lock]bool{}, left: l.limit.Edges, together: l.together > 0}
	edges := s.wait(r)
	l.searched = s.visited
	if edges == nil {
		return nil
	}
	slices.Reverse(edges)
	return &command.Cycle{Edges: edges}
}

// search is one walk along the wait graph. Its methods return the way to a hold that the
// goal was made under, last step first, or nil if there is none.
type search struct {
	goal     *request                    // the wait that is new
	seen     map[*request][]command.Edge // holds, and waits for several locks, with what was found
	free     map[*lock]bool              // locks all of whose holders may let go at any time
	left     uint64                      // edges and holders that may still be looked at
	together bool                        // there are waits for several locks, so those ahead in a line matter
	visited  int                         // places in lines that were looked at
}

// Searched returns how many places in lines the last search for a deadlock has looked at. Tests bound its work by that.
func (l *Table) Searched() int { return l.searched }

// wait follows a wait over all that it waits for.
func (s *search) wait(w *request) []command.Edge {
	if w.void() {
		return nil
	}
	for p := range w.places() {
		look := s.place
		if p.lock.space == command.SpaceSemaphore {
			look = s.permits
		}
		if edges := look(p); edges != nil {
			return edges
		}
	}
	return nil
}

// passed marks a wait for several locks from which no way was found. Nor is there one from those
// ahead of it, whom it waits for as well: to look at them again, from each who stands behind, would
// take seconds in a line of thousands.
var passed = []command.Edge{}

// place follows a wait over those who have a lock, and over those ahead who wait for
// others besides it.
func (s *search) place(p *request) []command.Edge {
	for h := range s.holders(p.lock) {
		if edges, stuck := s.hold(h.whole()); stuck {
			// Clipped, since seen keeps this way: another append to it would write over this one.
			return append(slices.Clip(edges), step(p, h))
		}
	}
	if !s.together {
		return nil
	}
	for ahead := p.ahead(); ahead != nil; ahead = ahead.ahead() {
		s.visited++
		w := ahead.whole()
		way, seen := s.seen[w]
		if way != nil {
			return nil
		}
		if seen || w.detail().places == nil || w.void() {
			continue
		}
		s.seen[w] = nil
		if edges := s.wait(w); edges != nil {
			return append(slices.Clip(edges), step(p, ahead))
		}
		s.seen[w] = passed
		return nil
	}
	return nil
}

// permits follows a wait for permits. It is stuck only if those whose holders are not stuck
// do not suffice for it, or for somebody ahead of it. Of three permits, two are held by
// somebody who is stuck and one by somebody who is not: who waits for one gets it, who
// waits for two never does.
func (s *search) permits(p *request) (way []command.Edge) {
	room := int(p.lock.permits)
	for h := range s.holders(p.lock) {
		if edges, stuck := s.hold(h); stuck {
			room -= len(h.more.slots)
			if way == nil {
				way = append(slices.Clip(edges), step(p, h))
			}
		}
	}
	for w := p; w != nil && way != nil; w = w.ahead() {
		if len(w.more.slots) > room && !w.void() {
			return way
		}
	}
	return nil
}

// holders yields those who have a lock and may be stuck. Mostly that is nobody, however many they
// are, and then nobody else who waits for that lock looks at them again.
func (s *search) holders(k *lock) iter.Seq[*request] {
	return func(yield func(*request) bool) {
		free := true
		for h := k.holder; h != nil && !s.free[k]; h = h.next {
			if s.left == 0 {
				return
			}
			s.left--
			if h.session.Ended || h.awaitsHandover() || len(h.detail().under) == 0 && !slices.Contains(s.goal.more.lineage, h.ref()) {
				continue
			}
			if free = false; !yield(h) {
				return
			}
		}
		s.free[k] = free
	}
}

// hold reports whether a hold cannot end before the goal does. A hold that was looked at
// before is not looked at again, or a graph with many ways to one hold would cost more
// than the bound.
func (s *search) hold(h *request) (way []command.Edge, stuck bool) {
	if slices.Contains(s.goal.more.lineage, h.ref()) {
		return nil, true
	}
	if way, seen := s.seen[h]; seen {
		return way, way != nil
	}
	s.seen[h] = nil
	for _, w := range h.detail().under {
		if s.left == 0 {
			return nil, false
		}
		s.left--
		if way = s.wait(w); way != nil {
			s.seen[h] = way
			return way, true
		}
	}
	return nil, false
}

// step is the edge from a wait to who is in its way.
func step(w, other *request) command.Edge {
	return command.Edge{Lock: w.lock.name, Waiter: w.owner(), Holder: other.owner()}
}

// known leaves out of a lineage what is not held. It could be held later: a snapshot of then would
// have the wait under that hold, and the replica that applied the log would not (R1).
func (l *Table) known(lineage []command.HoldRef) []command.HoldRef {
	return slices.DeleteFunc(lineage, func(ref command.HoldRef) bool { return l.hold(ref) == nil })
}

// hang enters a wait under those holds of its lineage that are still held.
func (l *Table) hang(r *request) {
	for _, ref := range r.detail().lineage {
		h := l.hold(ref)
		if h == nil {
			continue
		}
		more := h.fill()
		if i, found := slices.BinarySearchFunc(more.under, r, byRef); !found {
			more.under = slices.Insert(more.under, i, r)
		}
	}
}

// unhang undoes hang when the wait ends.
func (l *Table) unhang(r *request) {
	for _, ref := range r.detail().lineage {
		h := l.hold(ref)
		if h == nil {
			continue
		}
		if i, found := slices.BinarySearchFunc(h.detail().under, r, byRef); found {
			h.more.under = slices.Delete(h.more.under, i, i+1)
		}
	}
}

// hold resolves the name of a hold, checked against who holds now.
func (l *Table) hold(ref command.HoldRef) *request {
	s := l.sessions.Open(ref.Session)
	if s == nil || s.asked(ref.Seq) == nil || !s.asked(ref.Seq).held() {
		return nil
	}
	return s.asked(ref.Seq)
}

// byRef orders requests the same on every replica, also after a snapshot.
func byRef(a, b *request) int {
	return cmp.Or(cmp.Compare(a.session.ID, b.session.ID), cmp.Compare(a.seq, b.seq))
}
