package scheduler

import (
	"cmp"
	"iter"
	"slices"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/taskstore"
)

// lineMemory is the heap that a line takes beside its constraints.
const lineMemory = 1728

// Constraints say which workers may run a task. The zero value admits all.
type Constraints struct {
	Labels    []string // that a worker must have, sorted
	Preferred bool     // a worker without the labels will do, while none with them waits
	Excluded  Excluded
}

// Compare is a total order. It has no effect on whose turn it is.
func (c Constraints) Compare(o Constraints) int {
	if c.Preferred != o.Preferred {
		if c.Preferred {
			return 1
		}
		return -1
	}
	return cmp.Or(slices.Compare(c.Labels, o.Labels), c.Excluded.Compare(o.Excluded))
}

// Admits reports whether a worker may run such tasks.
func (c *Constraints) Admits(w *Worker) bool {
	return !c.excludes(w) && (c.Preferred || w.Has(c.Labels))
}

func (c *Constraints) excludes(w *Worker) bool {
	return c.Excluded.Covers(Exclusion{Reader: w.reader, UpTo: w.Session.ID})
}

func (c *Constraints) memory() int64 {
	return lineMemory + LabelMemory(c.Labels) + 8*int64(len(c.Excluded))
}

// LabelMemory estimates the heap of labels.
func LabelMemory(labels []string) (n int64) {
	for _, label := range labels {
		n += 16 + int64(len(label))
	}
	return n
}

// Line is the tasks of a queue that have the same constraints. Outside this package, nil is the line without any.
type Line struct {
	constraints Constraints
	members     int    // tasks that have joined it, in any state
	ready       uint64 // those that are ready

	unkeyed      [command.NumPriorities][NumRanks]taskstore.List // the ready tasks without a fair key
	unkeyedTurns [command.NumPriorities]uint64                   // see unkeyedTurn
	backlogs     *turnOrder                                      // the other ready tasks; nil if it never had any
	skips        skips

	// unserved says that it admits none of the waiting workers. That is a cache, without which each start would
	// examine all workers for each line that nobody serves.
	unserved bool
}

// Constraints returns those of the line, which may be nil.
func (l *Line) Constraints() Constraints {
	if l == nil {
		return Constraints{}
	}
	return l.constraints
}

// Join adds a task to the line of its constraints, and returns that. The line lasts until its last task leaves.
func (s *Scheduler) Join(c Constraints) *Line {
	if len(c.Labels) == 0 && len(c.Excluded) == 0 {
		return nil
	}

	i, found := s.findLine(c)
	if !found {
		l := &Line{constraints: c}
		if s.fair != nil {
			l.setUnkeyedTurns(s.fair.lastTurn)
		}
		s.constrained = slices.Insert(s.constrained, i, l)
		s.countBytes(c.memory())
	}
	s.constrained[i].members++
	return s.constrained[i]
}

// Leave undoes Join for a task that is not ready.
func (s *Scheduler) Leave(l *Line) {
	if l == nil {
		return
	}

	l.members--
	if l.members == 0 {
		i, _ := s.findLine(l.constraints)
		s.constrained = slices.Delete(s.constrained, i, i+1)
		s.countBytes(-l.constraints.memory())
	}
}

// NumLines counts the lines that have constraints. Each start examines all of them.
func (s *Scheduler) NumLines() int { return len(s.constrained) }

// HasLine reports whether some task has these constraints, which are not empty.
func (s *Scheduler) HasLine(c Constraints) bool {
	_, found := s.findLine(c)
	return found
}

// Excluding counts the lines that exclude a reader, and their ready tasks.
func (s *Scheduler) Excluding() (lines int, ready uint64) {
	for _, l := range s.constrained {
		if len(l.constraints.Excluded) > 0 {
			lines++
			ready += l.ready
		}
	}
	return lines, ready
}

func (s *Scheduler) findLine(c Constraints) (int, bool) {
	return slices.BinarySearchFunc(s.constrained, c, func(l *Line, c Constraints) int { return l.constraints.Compare(c) })
}

func (s *Scheduler) lineOf(t *Task) *Line { return cmp.Or(t.Line, &s.open) }

// lines yields all lines, the open one first.
func (s *Scheduler) lines() iter.Seq[*Line] {
	return func(yield func(*Line) bool) {
		l := &s.open
		for i := 0; yield(l) && i < len(s.constrained); i++ {
			l = s.constrained[i]
		}
	}
}
