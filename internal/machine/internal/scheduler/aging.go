package scheduler

import (
	"slices"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// maxSkips is how many tasks of higher priorities may start before a ready one of a lower priority, so that none starves.
const maxSkips = 32

// skips counts for each priority how many tasks of higher ones have started since its own last start.
type skips [command.NumPriorities]uint8

// after returns the counts that follow a start at one priority. waits says which of the lower ones it has skipped.
func (n skips) after(priority uint8, waits *[command.NumPriorities]bool) skips {
	n[priority] = 0
	for p := range priority {
		if waits[p] {
			n[p] = min(n[p]+1, maxSkips)
		}
	}
	return n
}

// skipsOf returns the counts that apply to a line. From version 3 on, only the starts of workers that the line admits
// count, so one pool of workers does not starve another.
func (s *Scheduler) skipsOf(l *Line) *skips {
	if s.perRound {
		return &l.skips
	}
	return &s.open.skips
}

// isOverdue reports whether some line has skipped a priority as often as it may.
func (s *Scheduler) isOverdue(priority int) bool {
	overdue := func(l *Line) bool { return l.skips[priority] >= maxSkips }
	return overdue(&s.open) || slices.ContainsFunc(s.constrained, overdue)
}

// Age counts that a worker is about to start a task of a priority before those of lower ones. From version 9 on, a
// priority is not skipped if all its ready tasks belong to closed keys.
func (s *Scheduler) Age(priority uint8, w *Worker, clusterVersion uint8) {
	var waits [command.NumPriorities]bool
	for p := range int(priority) {
		waits[p] = s.ready[p] > 0 && (clusterVersion < version.KeyLimits || s.hasOpenKey(p))
	}

	s.open.skips = s.open.skips.after(priority, &waits)
	if !s.perRound {
		return
	}
	for _, l := range s.constrained {
		if n := l.skips.after(priority, &waits); n != l.skips && l.constraints.Admits(w) {
			l.skips = n
		}
	}
}

// hasOpenKey reports whether some ready task of a priority, which has one, belongs to no closed key.
func (s *Scheduler) hasOpenKey(priority int) bool {
	if s.fair == nil {
		return true
	}

	for l := range s.lines() {
		for _, class := range slices.Backward(classes[:]) { // most tasks are fresh
			if s.firstOf(l, priority, class).task != 0 {
				return true
			}
		}
	}
	return false
}
