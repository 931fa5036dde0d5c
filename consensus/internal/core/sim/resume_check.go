package sim

import (
	"slices"

	"github.com/clatter-go/clatter/internal/command"
)

// resumed adds a session that has changed hands to those of the same entry.
func (c *checker) resumed(all []command.SessionInfo, r *command.Result) []command.SessionInfo {
	var s command.SessionInfo
	if r.Code != command.OK || command.Decode(r.Body, &s) != nil || s.Boot <= c.boots[s.ID] {
		return all // refused, or a copy
	}
	c.boots[s.ID], c.sole[s.ID] = s.Boot, c.machine.Clock()+r.N
	return append(all, s)
}

// inherited follows a Resume: each hold of the session gets its next token, now or from the backlog
// (protocol 2). Unless the new process acquires it, the hold ends one TTL after the old lease.
func (c *checker) inherited(s *command.SessionInfo) (grants []grant) {
	for _, t := range c.locks.held {
		if t.who.session != s.ID {
			continue
		}
		if c.awaitsHandover(t) {
			c.deferred = append(c.deferred, t)
			c.w.stats.Versions.Deferred++
		} else {
			grants = append(grants, c.handedOver(t)...)
		}
		if o := c.owner(t, t.name); o != nil && !o.Ending {
			t.free = c.machine.Clock() + c.w.lease() + c.w.faults.ttl
			t.end = t.free
		}
	}
	return grants
}

// names lists all that a hold is of.
func (l *holdings) names(t *tenure) []string {
	return append([]string{t.name}, l.asked[t.who].More...)
}

// orphaned reports whether an Acquire is of a process whose session has another one now.
func (c *checker) orphaned(who commandID) bool {
	return who.seq < command.Sequences(c.boots[who.session])
}

// owner finds a hold among those of a name, whichever process made it. It uses a listing, because
// QueryLock is Busy while an ended session's hold of that name is in the backlog.
func (c *checker) owner(t *tenure, name string) *command.Owner {
	var page command.LockList
	q := c.machine.Query(&command.Query{Kind: command.QueryLocks, Space: t.space, Name: name, Limit: 1})
	if q.Code != command.OK || command.Decode(q.Body, &page) != nil || len(page.Locks) == 0 || page.Locks[0].Name != name {
		return nil
	}
	info := &page.Locks[0]
	for i := range info.Holders {
		if info.Holders[i].Hold == (command.HoldRef{Session: t.who.session, Seq: t.who.seq}) {
			return &info.Holders[i]
		}
	}
	return nil
}

// has reports whether the log has a hold. One that a process left is no answer to its Acquire.
func (c *checker) has(t *tenure) bool {
	if c.orphaned(t.who) {
		return c.owner(t, t.name) != nil
	}
	q := command.Query{Kind: command.QueryWait, Space: t.space, Name: t.name, Session: t.who.session, Seq: t.who.seq}
	return c.machine.Query(&q).Code == command.OK
}

// left finds the previous process's hold that an Acquire has taken over. If its handover was deferred,
// the token is new, and deferredHandovers checks it.
func (c *checker) left(who commandID, token command.Token) *tenure {
	m := c.locks.asked[who]
	i := slices.IndexFunc(c.locks.held, func(t *tenure) bool {
		matches := t.token == token || slices.Contains(c.deferred, t)
		return t.who.session == who.session && t.space == m.Space && t.name == m.Name && matches && c.orphaned(t.who) && !c.has(t)
	})
	if i < 0 {
		return nil
	}
	return c.locks.held[i]
}

// reclaimed gives a hold to the process that has asked for it.
func (c *checker) reclaimed(t *tenure, who commandID) {
	m := c.locks.asked[who]
	t.who, t.end, t.free = who, never, never
	if t.wanted != never { // but not while the process before may believe
		t.end = max(t.wanted, c.sole[who.session])
	}
	if m.MaxHold > 0 {
		t.end = min(t.end, c.machine.Clock()+m.MaxHold)
	}
	for _, name := range c.locks.names(t) {
		c.alone(grant{name, t.token, who, m.Shared})
	}
}
