package crontable

import (
	"slices"
	"strings"

	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// sorted is a list of schedules by name.
type sorted []*Schedule

func (l sorted) search(name string) (i int, found bool) {
	return slices.BinarySearchFunc(l, name, func(e *Schedule, name string) int { return strings.Compare(e.name, name) })
}

func (l sorted) with(e *Schedule) sorted {
	i, _ := l.search(e.name)
	return slices.Insert(l, i, e)
}

func (l sorted) without(e *Schedule) sorted {
	i, _ := l.search(e.name)
	return slices.Delete(l, i, i+1)
}

// timeHeap orders schedules by a time. Ties come out in any order, so no rule may depend on that.
type timeHeap struct{ slots table.Heap[*slot] }

// slot is the place of a schedule in one timeHeap.
type slot struct {
	at       int64
	schedule *Schedule
	place    int32
	queued   bool
}

func (s *slot) Less(o *slot) bool { return s.at < o.at }

func (s *slot) SetIndex(i int) { s.place = int32(i) }

// set adds or moves the slot of a schedule.
func (h *timeHeap) set(s *slot, e *Schedule, at int64) {
	s.at, s.schedule = at, e
	if s.queued {
		h.slots.Fix(int(s.place))
		return
	}
	s.queued = true
	h.slots.Push(s)
}

func (h *timeHeap) remove(s *slot) {
	if s.queued {
		s.queued = false
		h.slots.Remove(int(s.place))
	}
}

// first returns the earliest schedules up to a time, in order.
func (h *timeHeap) first(upTo int64, most int) (all []*Schedule) {
	for _, s := range h.slots.Smallest(h.count(0, upTo, most)) {
		all = append(all, s.schedule)
	}
	return all
}

// count counts the slots up to a time in the subtree at i, and stops at most. It visits hardly any others.
func (h *timeHeap) count(i int, upTo int64, most int) int {
	if most == 0 || i >= len(h.slots) || h.slots[i].at > upTo {
		return 0
	}
	n := 1 + h.count(2*i+1, upTo, most-1)
	return n + h.count(2*i+2, upTo, most-n)
}
