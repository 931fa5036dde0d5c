package machine

import (
	"sort"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/locktable"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// How long a session lasts
//
// An owner counts its lease from when it sent its last acknowledged renewal and stops
// believing after 0.9 TTL. The cluster counts from when that renewal was applied, which is
// later, and lets the session end after 1.1 TTL. So what an owner believes to have is
// nobody else's, as long as no clock runs more than a tenth faster or slower than another:
//
//	owner    send |-------- 0.9 TTL --------| stops
//	cluster      apply |------------- 1.1 TTL -------------| may be ended
//
// The way from "may be" to the end is an Expire in the log. It looks at the deadline again,
// because a renewal may have come into the log before it:
//
//	leader sees A overdue -> A's renewal is packed -> Expire is packed -> A stays
//
// Nothing else ends the session of an owner that is alive. An operator, or a restored backup,
// marks it as ending: then nothing extends it any more, its owner hears that with every
// renewal, and what it holds is free when the owner closes it or at the deadline as it stood.
// To end it at once would give its locks to others while the owner, cut off and unaware,
// believes in them for up to 0.9 TTL.

// sessions is the table of the open sessions: who is there, until when, and which
// of its commands were answered.
type sessions struct {
	remains   remains
	restarted []*origin // that have former sessions

	byID      map[command.SessionID]*session
	opened    map[table.OpenRequest]*session
	origins   map[uint64]*origin
	deadlines table.Heap[*session] // see order
	parts     []part               // what hangs on sessions, in the order in which it is taken down
	locks     *locktable.Table     // whose handovers are continued with the cleanup
	answers   uint64               // weight of all windows, as sum of session.counted
	limit     *command.Bounds
	saved     *table.Barrier
}

func newSessions() sessions {
	return sessions{byID: map[command.SessionID]*session{}, opened: map[table.OpenRequest]*session{}, origins: map[uint64]*origin{}, saved: &table.Barrier{}}
}

// origin is a data directory that open sessions were opened from. They are of its latest
// boot, except for those that are yet to be replaced; see sessions_replace.go.
type origin struct {
	id, boot uint64
	sessions map[command.SessionID]*session
	former   []command.SessionID // of earlier boots, in order; nil if none is left
}

// session is one open session.
type session struct {
	locktable.Requester // contains its table.Session

	origin uint64 // the directory of its node; 0 is none
	since  int64  // wall clock, for people
	heir          // who may resume it

	runs []uint64 // of one that has ended: its runs at fences in order, once the cleanup has reached them

	window  window
	counted uint64 // weight of window in sessions.answers

	place int    // in sessions.deadlines
	due   uint64 // where it stands there: its deadline, or an earlier one
}

func (s *session) Less(t *session) bool {
	return s.due < t.due || s.due == t.due && s.ID < t.ID
}

func (s *session) SetIndex(i int) { s.place = i }

// open returns the session if it is open, else nil.
func (t *sessions) open(id command.SessionID) *session {
	if s := t.byID[id]; s != nil && !s.Ended {
		return s
	}
	return nil
}

// begin opens a session. A copy finds the session that the first one opened, also where
// the table is full by now.
func (t *sessions) begin(a *apply, c *command.OpenSession) command.Result {
	if why := command.NameProblem(c.Node); why != "" {
		return table.Invalid("open session: node " + why)
	}
	if c.TTL == 0 {
		return table.Invalid("open session: the TTL is 0")
	}
	if len(c.Seal) != 0 && len(c.Seal) != sealSize {
		return table.Invalid("open session: the seal is none")
	}
	key := table.OpenRequest{Node: c.Node, Boot: c.Boot, Nonce: c.Nonce}
	if s := t.opened[key]; s != nil {
		return command.Result{N: uint64(s.ID)}
	}
	if !t.replace(a, c.Origin, c.Boot) {
		return command.Result{Code: command.Stale} // from a process that its own successor has replaced
	}
	if uint64(len(t.byID)) >= t.limit.Sessions {
		return table.Full(command.BoundSessions, "sessions", t.limit.Sessions)
	}
	if r := a.m.admitSession(a.Headroom); r.Code != command.OK {
		return r
	}
	s := &session{origin: c.Origin, since: a.Wall}
	s.ID, s.OpenedBy, s.TTL = command.SessionID(a.m.NewID()), key, c.TTL
	s.seal, s.window.floor = string(c.Seal), 1
	s.begins(a)
	t.insert(s)
	a.m.tasks.SessionOpened(c.Node, c.Boot)
	a.m.tasks.SessionHeard(&a.Step, &s.Session)
	return command.Result{N: uint64(s.ID)}
}

// insert enters a session in all places where something looks for it; remove undoes it.
func (t *sessions) insert(s *session) {
	s.Attach(t.saved, s)
	t.byID[s.ID] = s
	t.opened[s.OpenedBy] = s
	s.due = s.Deadline
	t.deadlines.Push(s)
	t.weigh(s)
	if s.origin == 0 {
		return
	}
	o := t.origins[s.origin]
	if o == nil {
		o = &origin{id: s.origin, boot: s.OpenedBy.Boot, sessions: map[command.SessionID]*session{}}
		t.origins[s.origin] = o
	}
	o.sessions[s.ID] = s
}

// remove takes a session out of the table. Unless it is inserted again at once, as by a
// Resume, all that hangs on it must have been told of its end before: it would be held,
// waited for or claimed by nobody (L3).
func (t *sessions) remove(s *session) {
	t.answers -= s.counted
	s.counted = 0
	delete(t.byID, s.ID)
	delete(t.opened, s.OpenedBy)
	t.deadlines.Remove(s.place)
	t.detach(s)
}

// order moves the sessions at the front to where their deadlines belong, if they were
// renewed since. A renewal leaves its session where it stands, because there are many of
// them: so it is moved about once in a TTL. Looking a second ahead keeps the leader from
// taking one for overdue that is not, as long as anybody is renewed.
func (t *sessions) order(clock uint64) {
	for len(t.deadlines) > 0 {
		s := t.deadlines[0]
		if s.due == s.Deadline || s.due > table.Later(clock, second) {
			return
		}
		s.due = s.Deadline
		t.deadlines.Fix(0)
	}
}

// detach takes a session from its directory.
func (t *sessions) detach(s *session) {
	if o := t.origins[s.origin]; o != nil {
		if delete(o.sessions, s.ID); len(o.sessions) == 0 {
			delete(t.origins, s.origin)
			t.forgetFormer(o)
		}
	}
}

// begins begins the lease of a session anew, unless it is ending: whoever ended it waits
// for the deadline as it stood then.
func (s *session) begins(a *apply) {
	s.BeforeWrite()
	if s.Ending == "" {
		s.Deadline = s.LeaseEnd(a.Clock)
	}
}

// renew answers a KeepAlive. It is answered here, at apply, and nowhere else: an answer
// says that the renewal is in the log, before any Expire that could end it. A leader that
// answered from memory might have been replaced without knowing, by one that never heard
// of the renewal and ends the session while its owner counts on it.
func (t *sessions) renew(a *apply, c *command.KeepAlive) command.Result {
	answer := command.KeepAliveAnswer{States: make([]command.SessionState, len(c.Sessions))}
	for i, id := range c.Sessions {
		s := t.open(id)
		if s == nil || s.Suspended || s.Boot != c.BootAt(i) {
			continue // ended, for this owner at least
		}
		t.extend(a, s)
		answer.States[i] = s.state()
	}
	t.order(a.Clock)
	return command.Result{Body: command.Encode(&answer)}
}

// extend counts a sign of life of a session's owner.
func (t *sessions) extend(a *apply, s *session) {
	late := s.Silent(a.Clock)
	s.begins(a)
	if late {
		a.m.tasks.SessionRenewed(s.ID)
	}
	a.m.tasks.SessionHeard(&a.Step, &s.Session)
}

// state is what the owner of a session learns with each renewal.
func (s *session) state() command.SessionState {
	return command.SessionState{
		Open: s.Ending == "", Grants: s.Grants, Assigned: s.Assigned, Cancels: s.Cancels, Ended: s.Ending, Notes: s.Notes(),
	}
}

// expire ends overdue sessions. It looks at the deadlines again, because a renewal
// may have come into the log before it. A change of leader adds nothing to them: the
// cluster clock stood still while nobody led, so an owner that could not renew has always
// stopped before its deadline (S1), and renews no session in which it does not believe.
func (t *sessions) expire(a *apply, c *command.Expire) command.Result {
	var n uint64
	for range c.Limit {
		t.order(a.Clock)
		if len(t.deadlines) == 0 || t.deadlines[0].due > a.Clock || t.endedEnough(a) {
			break
		}
		t.end(a, t.deadlines[0], true)
		n++
	}
	return command.Result{N: n}
}

// end closes a session and takes all that hangs on it down. crashed says that its owner
// did not ask for it: its lock delays begin, and its tasks count as lost and not as
// handed back. What is too much for one entry is left to later ones; see sessions_cleanup.go.
func (t *sessions) end(a *apply, s *session, crashed bool) {
	s.BeforeWrite()
	s.Ended = true
	t.locks.StopHandover(&s.Requester)
	a.m.turns.End(s.ID, a.Clock)
	a.Emit(command.Event{Kind: command.EventClosed, Session: s.ID})
	if !t.endsWhole(a, s) {
		t.leaveRemains(a, s, crashed)
		return
	}
	for _, p := range t.parts {
		p.ended(a, s.ID, crashed)
	}
	t.remove(s)
}

func (t *sessions) query(q *command.Query) command.Result {
	s := t.open(q.Session)
	if s == nil {
		return command.Result{Code: command.NoSession}
	}
	state := s.state()
	return command.Result{Body: command.Encode(&state)}
}

func (t *sessions) ended(*apply, command.SessionID, bool) {}

// Fields does not code where a session stands among the deadlines. That depends on when it was
// moved last and differs between replicas; order brings the front of them to the same place before
// any session is ended.
func (t *sessions) Fields(k *codec.Coder) {
	n := k.Count(len(t.byID))
	if !k.Reading {
		all := append([]*session(nil), t.deadlines...)
		im := t.saved.Freeze(k, func(k *codec.Coder, id codec.RecordID) (any, bool) { id.Addr.(*session).Fields(k); return nil, true })
		k.Defer(func(k *codec.Coder) {
			k.Unlocked(func() { sort.Slice(all, func(i, j int) bool { return all[i].ID < all[j].ID }) })
			var newest command.SessionID
			if n > 0 {
				newest = all[n-1].ID
			}
			im.Newer = func(id codec.RecordID) bool { return id.Addr.(*session).ID > newest }
			for i := 0; i < n && k.Yield(); i++ {
				im.Write(k, codec.RecordID{Addr: all[i]})
			}
		})
		return
	}
	for i := 0; i < n && k.Err == nil; i++ {
		s := &session{}
		s.Fields(k)
		if k.Err == nil && t.byID[s.ID] != nil {
			k.Fail("session twice")
			return
		}
		t.insert(s)
	}
}

// Fields leaves out holds and waits: the lock table puts them back.
func (s *session) Fields(k *codec.Coder) {
	k.Uint64((*uint64)(&s.ID))
	k.String(&s.OpenedBy.Node)
	k.Uint64(&s.OpenedBy.Boot)
	k.Uint64(&s.OpenedBy.Nonce)
	k.Uint64(&s.TTL)
	k.Uint64(&s.origin)
	k.Int64(&s.since)
	k.Uint64(&s.Deadline)
	k.String(&s.Ending)
	s.heirFields(k)
	k.Uint64(&s.Grants)
	k.Uint64(&s.Assigned)
	k.Uint64(&s.Cancels)
	s.window.Fields(k)
	s.NoteFields(k)
}

// close ends a session for its owner. While others may still believe in what it has, the process
// before or nodes that it has lent tasks to, the session is left to expire then.
func (t *sessions) close(a *apply, s *session, c *command.CloseSession) command.Result {
	s.BeforeWrite()
	if s.Alone <= a.Clock || s.seal == "" && a.m.tasks.CountClaims(s.ID, 1) == 0 {
		t.end(a, s, c.Lost)
		return command.Result{}
	}
	if s.Ending == "" {
		s.Ending = "closed"
	}
	a.m.tasks.SessionEnding(s.ID)
	s.Deadline = s.Alone
	s.due = s.Deadline
	t.deadlines.Fix(s.place)
	return command.Result{}
}
