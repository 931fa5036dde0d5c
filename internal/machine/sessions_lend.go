package machine

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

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
		return table.Invalid("lend: a session that can be resumed takes no tasks")
	case s.Ending != "":
		return command.Result{Code: command.Conflict}
	}
	t.extend(a, s)
	s.Alone = min(s.Deadline, table.Later(a.Clock, table.Later(c.For, c.For/10)))
	return command.Result{}
}
