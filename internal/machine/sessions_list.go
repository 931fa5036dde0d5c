package machine

import (
	"slices"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// maxReason bounds the text that is in each answer to a renewal of the session that it
// ended.
const maxReason = 256

// mark makes a session end for a third party. Its owner may still believe in it, so it is
// not ended here: it is only not renewed any more. The first reason stays.
func (t *sessions) mark(a *apply, c *command.EndSession) command.Result {
	if len(c.Reason) == 0 || len(c.Reason) > maxReason {
		return table.Invalid("end session: the reason must have 1 to 256 bytes")
	}
	s := t.open(c.Session)
	switch {
	case s == nil:
		return command.Result{Code: command.NotFound}
	case s.Ending == "":
		s.BeforeWrite()
		s.Ending = c.Reason
		a.m.tasks.SessionEnding(s.ID)
		a.Emit(command.Event{Kind: command.EventEnding, Session: s.ID, Body: []byte(c.Reason)})
	}
	return command.Result{}
}

// list answers QuerySessions. It goes on by id: ids only grow, so whoever opens a session
// meanwhile is on a later page.
func (t *sessions) list(q *command.Query, clock uint64) command.Result {
	limit := table.MaxPage
	if q.Limit > 0 && q.Limit < table.MaxPage {
		limit = int(q.Limit)
	}
	ids := t.after(q.Session, limit+1)
	page := command.SessionList{More: len(ids) > limit}
	for _, id := range ids[:min(len(ids), limit)] {
		page.Sessions = append(page.Sessions, t.byID[id].info(clock))
	}
	return command.Result{Body: command.Encode(&page)}
}

// after returns the n lowest ids above id, in order. It sorts few at a time, and not the
// whole table for every page: nothing is applied meanwhile.
func (t *sessions) after(id command.SessionID, n int) []command.SessionID {
	var page []command.SessionID
	last := ^command.SessionID(0)
	for one := range t.byID {
		if one <= id || one > last {
			continue
		}
		if page = append(page, one); len(page) == 2*n {
			slices.Sort(page)
			page, last = page[:n], page[n-1]
		}
	}
	slices.Sort(page)
	return page[:min(n, len(page))]
}

func (s *session) info(clock uint64) command.SessionInfo {
	return command.SessionInfo{
		ID: s.ID, Node: s.OpenedBy.Node, TTL: s.TTL, Left: max(s.Deadline, clock) - clock,
		Holds: uint64(s.CountRequests() - s.CountWaits()), Waits: uint64(s.CountWaits()),
		Since: s.since, Boot: s.Boot, Suspended: s.Suspended, Ended: s.Ending,
	}
}
