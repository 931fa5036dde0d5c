package scheduler

import "github.com/clatter-go/clatter/internal/version"

// Within a priority, the tenant whose last start lies furthest back goes next, and the tasks without a key count as
// one more tenant. A turn is a number from a counter of the queue, and the lowest goes first.
//
// At version 2 a tenant has one turn for all its backlogs. From version 3 on it has one in each round. From
// version.SharedTurns on, a start uses it in every round of that priority whose tasks the worker could have run.

// round is the tasks among which tenants take turns: those of one priority that the same workers may run.
type round struct {
	line     *Line
	priority uint8
}

func (s *Scheduler) roundOf(l *Line, priority uint8) round {
	if c := &l.constraints; c.Preferred && len(c.Excluded) == 0 { // a preference excludes no worker, and earns no extra turn
		l = &s.open
	}
	return round{l, priority}
}

func (f *fairness) newTurn() uint64 {
	f.lastTurn++
	return f.lastTurn
}

// firstTurn returns the turn of a backlog that is about to be added.
func (s *Scheduler) firstTurn(b *backlog) uint64 {
	if !s.perRound {
		return b.tenant.turn
	}

	for _, other := range b.tenant.backlogs {
		if s.roundOf(other.line, other.priority) == s.roundOf(b.line, b.priority) {
			return other.turn
		}
	}
	return s.fair.newTurn()
}

// unkeyedTurn returns the turn of the tasks without a key. s.fair is not nil.
func (s *Scheduler) unkeyedTurn(l *Line, priority uint8) *uint64 {
	if !s.perRound {
		return &s.fair.unkeyedTurn
	}
	return &s.roundOf(l, priority).line.unkeyedTurns[priority]
}

func (l *Line) setUnkeyedTurns(turn uint64) {
	for p := range l.unkeyedTurns {
		l.unkeyedTurns[p] = turn
	}
}

// resetUnkeyedTurns gives the tasks without a key the same turn in all rounds.
func (s *Scheduler) resetUnkeyedTurns() {
	for l := range s.lines() {
		l.setUnkeyedTurns(s.fair.unkeyedTurn)
	}
}

func (b *backlog) setTurn(turn uint64) {
	b.turn = turn
	b.heap().Fix(b.index)
}

// UseTurn puts the key of a task last in each round in which its start uses a turn. The task has just moved to w,
// so Move has called the write barrier of its tenant.
func (s *Scheduler) UseTurn(t *Task, w *Worker, clusterVersion uint8) {
	if s.fair == nil {
		return
	}

	turn, own := s.fair.newTurn(), s.roundOf(s.lineOf(t), t.Priority)
	shared := clusterVersion >= version.SharedTurns
	switch n := s.fair.tenants[t.Key]; {
	case n == nil:
		*s.unkeyedTurn(own.line, t.Priority) = turn
		if !shared {
			return
		}
		for l := range s.lines() {
			if l.constraints.Admits(w) {
				*s.unkeyedTurn(l, t.Priority) = turn
			}
		}

	case !s.perRound:
		s.reorder(n, turn, n.closed)

	default:
		for _, b := range n.backlogs {
			sameRound := s.roundOf(b.line, b.priority) == own
			if sameRound || (shared && b.priority == t.Priority && b.line.constraints.Admits(w)) {
				b.setTurn(turn)
			}
		}
	}
}

// MigrateToThird gives each round its own turns, and each line its own skips.
func (s *Scheduler) MigrateToThird() {
	s.perRound = true
	for _, l := range s.constrained {
		l.skips = s.open.skips
	}
	if s.fair != nil {
		s.resetUnkeyedTurns()
	}
}
