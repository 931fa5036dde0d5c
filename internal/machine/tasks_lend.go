package machine

import "github.com/clatter-go/clatter/internal/command"

// A session that has claimed more than its node starts in time gives tasks to an idle one, in one of
// two ways (protocol 5):
//
//	delegation   the claims stay the session's. The other node runs the tasks under a lease that it
//	             pulls from the session's owner, and the ledger hears only how they have ended
//	transfer     the tasks get new claims, of the other node's session. That takes a commit, and they
//	             no longer depend on the first node
//
// Only the owner knows that a task has not been started, so both begin with it.

// lend answers a Lend. The session's heir has a time before which nothing may be free because
// others believe in it, and who borrows is one of those.
func (t *sessions) lend(a *apply, s *session, c *command.Lend) command.Result {
	switch {
	case s.seal != "":
		return invalid("lend: a session that can be resumed takes no tasks")
	case s.ending != "":
		return command.Result{Code: command.Conflict}
	}
	t.extend(a, s)
	s.alone = min(s.deadline, later(a.clock, later(c.For, c.For/10)))
	return command.Result{}
}

// lendable reports whether the task may run on another node than that of its claim. One that was
// lost may not: its next loss has to point at it, and at the process that it has killed.
func (x *task) lendable() bool { return x.rank > lost && x.line() == &x.queue.open }

// transfer hands a task back and gives it to the session that has asked for it, if that could be given
// one anyway. Otherwise it waits for its turn like any other, so that no bound has an exception.
func (t *tasks) transfer(a *apply, x *task, from *owner, e *command.End) {
	x.attempt--
	t.again(a, x, returned, e)
	q := x.queue
	w := t.worker(e.To, q.settings.Queue)
	if w == nil || w.owner == from || !w.hungry || t.sessions.open(e.To).silent(a.clock) {
		return
	}
	if x.place == command.StateReady && x.lendable() && !q.capped() && !x.keyCapped() && q.nextStart() <= a.clock {
		t.claim(a, x, w)
	}
}
