package machine

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// Locks and fences share four requests, so that a client that waits, cancels or releases need not know
// which of them a name is. This file has the parts that concern the session itself: what became of a
// cancelled Acquire is kept in its window.

// acquireRun is Acquire at a fence.
func (m *Machine) acquireRun(a *apply, s *session, c *command.Acquire) command.Result {
	if s.seal != "" { // the next process would not know of the run, and nobody would end it
		return table.Invalid("fence: a session that can be resumed runs at none")
	}
	return m.fences.Acquire(&a.Step, s.ID, c)
}

// cancel ends a wait whose caller does not wait any more. Whatever the order in which it and
// copies of its target arrive, the target does not hold or wait afterwards.
func (m *Machine) cancel(a *apply, s *session, c *command.CancelWait) command.Result {
	r := command.Result{Code: command.NotFound}
	if c.Space == command.SpaceFence {
		r = m.fences.Cancel(&a.Step, s.ID, c)
	}
	if r.Code == command.NotFound {
		r = m.locks.Cancel(&a.Step, &s.Requester, c)
	}
	if r.Code == command.NotFound {
		return m.sessions.cancelUnseen(a, s, c)
	}
	if r.Code == command.Cancelled {
		s.window.replace(c.Target, r)
	}
	return r
}

// cancelUnseen makes every copy of the target that is still to come find itself
// cancelled. An Acquire and its CancelWait may take different ways, and the Acquire come
// last: it would be granted to a caller who has gone, under a session that lives on, and
// the name would be taken until that process ends.
//
// Such an answer is kept until the sender acknowledges it, as all others, and may take as
// much room again as they: a sender whose window is full has to be able to cancel.
func (t *sessions) cancelUnseen(a *apply, s *session, c *command.CancelWait) command.Result {
	if r, seen := s.window.seen(c.Target); seen {
		if r.Code == command.Cancelled {
			return r
		}
		return command.Result{Code: command.NotFound}
	}
	factor := uint64(2)
	if a.ClusterVersion >= version.Third { // above what commands with headroom can fill
		factor = command.MaxAnswerFactor + 1
	}
	if uint64(len(s.window.answers)) >= factor*t.limit.Outstanding {
		return command.Result{Code: command.WindowFull, Bound: command.BoundOutstanding, N: t.limit.Outstanding}
	}
	s.window.remember(c.Target, command.Result{Code: command.Cancelled})
	return command.Result{Code: command.Cancelled}
}

// queryWait says what an Acquire has become.
func (m *Machine) queryWait(q *command.Query) command.Result {
	s := m.sessions.open(q.Session)
	if s == nil {
		return command.Result{Code: command.NoSession}
	}
	if q.Space == command.SpaceFence {
		if r := m.fences.QueryWait(q); r.Code != command.NotFound {
			return r
		}
	}
	r := m.locks.QueryWait(&s.Requester, q)
	if r.Code == command.NotFound {
		if done, seen := s.window.seen(q.Seq); seen && done.Code == command.Cancelled {
			return done
		}
	}
	return r
}
