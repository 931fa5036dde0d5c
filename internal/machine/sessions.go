package machine

import (
	"sort"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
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
	resumed   []*session // whose handover is under way
	restarted []*origin  // that have former sessions

	byID      map[command.SessionID]*session
	opened    map[opening]*session
	origins   map[uint64]*origin
	deadlines heap[*session] // see order
	parts     []part         // what hangs on sessions, in the order in which it is taken down
	answers   uint64         // weight of all windows, as sum of session.counted
	limit     *command.Bounds
	saved     *barrier
}

func newSessions() sessions {
	return sessions{byID: map[command.SessionID]*session{}, opened: map[opening]*session{}, origins: map[uint64]*origin{}, saved: &barrier{}}
}

// opening names the OpenSession that made a session, so that its copies find it. Without
// that an answer that got lost would leave a session behind that nobody knows of, and
// that holds nothing but a place in the table until it expires.
type opening struct {
	node        string
	boot, nonce uint64
}

// origin is a data directory that open sessions were opened from. They are of its latest
// boot, except for those that are yet to be replaced; see sessions_replace.go.
type origin struct {
	id, boot uint64
	sessions map[command.SessionID]*session
	former   []command.SessionID // of earlier boots, in order; nil if none is left
}

// sessionCore is the part of a session that the task table uses.
type sessionCore struct {
	id      command.SessionID
	opening opening // or the Resume that it was resumed by last
	ttl     uint64  // ns

	deadline uint64 // cluster time: from here on an Expire may end it
	ending   string // why nothing extends it any more; "" if something does
	ended    bool   // not open any more; between commands it is among the remains
	crashed  bool   // of one that has ended: its owner did not ask for that
	oneClaim bool   // likewise: it had exactly one claim

	// Counts of what its owner was told by events, which may be lost. They are in the answer
	// to every renewal: an owner that knows of less asks for what it has missed.
	assigned uint64 // tasks it was ever given; counted by tasks
	cancels  uint64 // of tasks that it ran; counted by tasks
}

// session is one open session.
type session struct {
	sessionCore
	origin uint64 // the directory of its node; 0 is none
	since  int64  // wall clock, for people
	heir          // who may resume it

	runs   []uint64 // of one that has ended: its runs at fences in order, once the cleanup has reached them
	grants uint64   // waits that became holds; its owner is told of them as of assigned tasks

	window  window
	counted uint64 // weight of window in sessions.answers

	// By the sequence of an Acquire: holds and waits, which tie and untie alone change, and
	// what its owner must be told until it confirms.
	requests map[uint64]*request
	bySeq    chain[request] // the same, in order
	handover handover
	waits    int // how many of the requests are not held yet
	notes    map[uint64]command.Note

	place int    // in sessions.deadlines
	due   uint64 // where it stands there: its deadline, or an earlier one

	saved *barrier // that of the table
}

func (s *session) before(t *session) bool {
	return s.due < t.due || s.due == t.due && s.id < t.id
}

func (s *session) placed(i int) { s.place = i }

// open returns the session if it is open, else nil.
func (t *sessions) open(id command.SessionID) *session {
	if s := t.byID[id]; s != nil && !s.ended {
		return s
	}
	return nil
}

// begin opens a session. A copy finds the session that the first one opened, also where
// the table is full by now.
func (t *sessions) begin(a *apply, c *command.OpenSession) command.Result {
	if why := command.NameProblem(c.Node); why != "" {
		return invalid("open session: node " + why)
	}
	if c.TTL == 0 {
		return invalid("open session: the TTL is 0")
	}
	if len(c.Seal) != 0 && len(c.Seal) != sealSize {
		return invalid("open session: the seal is none")
	}
	key := opening{c.Node, c.Boot, c.Nonce}
	if s := t.opened[key]; s != nil {
		return command.Result{N: uint64(s.id)}
	}
	if !t.replace(a, c.Origin, c.Boot) {
		return command.Result{Code: command.Stale} // from a process that its own successor has replaced
	}
	if uint64(len(t.byID)) >= t.limit.Sessions {
		return full("sessions", t.limit.Sessions)
	}
	if r := a.m.admitSession(); r.Code != command.OK {
		return r
	}
	s := &session{sessionCore: sessionCore{id: command.SessionID(a.m.mint()), opening: key, ttl: c.TTL}, origin: c.Origin, since: a.wall}
	s.seal, s.window.floor = string(c.Seal), 1
	s.begins(a)
	t.insert(s)
	a.m.tasks.opened(c.Node, c.Boot)
	return command.Result{N: uint64(s.id)}
}

// insert enters a session in all places where something looks for it; remove undoes it.
func (t *sessions) insert(s *session) {
	s.saved = t.saved
	t.byID[s.id] = s
	t.opened[s.opening] = s
	s.due = s.deadline
	t.deadlines.push(s)
	t.weigh(s)
	if s.origin == 0 {
		return
	}
	o := t.origins[s.origin]
	if o == nil {
		o = &origin{id: s.origin, boot: s.opening.boot, sessions: map[command.SessionID]*session{}}
		t.origins[s.origin] = o
	}
	o.sessions[s.id] = s
}

// remove takes a session out of the table. Unless it is inserted again at once, as by a
// Resume, all that hangs on it must have been told of its end before: it would be held,
// waited for or claimed by nobody (L3).
func (t *sessions) remove(s *session) {
	t.answers -= s.counted
	s.counted = 0
	delete(t.byID, s.id)
	delete(t.opened, s.opening)
	t.deadlines.remove(s.place)
	t.detach(s)
}

// order moves the sessions at the front to where their deadlines belong, if they were
// renewed since. A renewal leaves its session where it stands, because there are many of
// them: so it is moved about once in a TTL. Looking a second ahead keeps the leader from
// taking one for overdue that is not, as long as anybody is renewed.
func (t *sessions) order(clock uint64) {
	for len(t.deadlines) > 0 {
		s := t.deadlines[0]
		if s.due == s.deadline || s.due > later(clock, second) {
			return
		}
		s.due = s.deadline
		t.deadlines.fix(0)
	}
}

// detach takes a session from its directory.
func (t *sessions) detach(s *session) {
	if o := t.origins[s.origin]; o != nil {
		if delete(o.sessions, s.id); len(o.sessions) == 0 {
			delete(t.origins, s.origin)
			t.forgetFormer(o)
		}
	}
}

// lease is how long a renewal at clock lasts: a tenth longer than the holder
// believes, who on its side stops a tenth earlier.
func (s *sessionCore) lease(clock uint64) uint64 { return later(clock, later(s.ttl, s.ttl/10)) }

// begins begins the lease of a session anew, unless it is ending: whoever ended it waits
// for the deadline as it stood then.
func (s *session) begins(a *apply) {
	s.changing()
	if s.ending == "" {
		s.deadline = s.lease(a.clock)
	}
}

// silent reports whether the next renewal is late by half an interval. The owner may live and go on with
// what it has, but is given nothing more: what goes to a dead one waits for the end of its lease.
func (s *sessionCore) silent(clock uint64) bool {
	return s.deadline < s.lease(clock-min(clock, command.Interval(s.ttl)*3/2))
}

// renew answers a KeepAlive. It is answered here, at apply, and nowhere else: an answer
// says that the renewal is in the log, before any Expire that could end it. A leader that
// answered from memory might have been replaced without knowing, by one that never heard
// of the renewal and ends the session while its owner counts on it.
func (t *sessions) renew(a *apply, c *command.KeepAlive) command.Result {
	answer := command.KeepAliveAnswer{States: make([]command.SessionState, len(c.Sessions))}
	for i, id := range c.Sessions {
		s := t.open(id)
		if s == nil || s.suspended || s.boot != c.BootAt(i) {
			continue // ended, for this owner at least
		}
		t.extend(a, s)
		answer.States[i] = s.state()
	}
	t.order(a.clock)
	return command.Result{Body: command.Encode(&answer)}
}

// extend counts a sign of life of a session's owner.
func (t *sessions) extend(a *apply, s *session) {
	late := s.silent(a.clock)
	s.begins(a)
	if late {
		a.m.tasks.heard(s.id)
	}
}

// state is what the owner of a session learns with each renewal.
func (s *session) state() command.SessionState {
	return command.SessionState{
		Open: s.ending == "", Grants: s.grants, Assigned: s.assigned, Cancels: s.cancels, Ended: s.ending, Notes: s.noted(),
	}
}

// expire ends overdue sessions. It looks at the deadlines again, because a renewal
// may have come into the log before it. A change of leader adds nothing to them: the
// cluster clock stood still while nobody led, so an owner that could not renew has always
// stopped before its deadline (S1), and renews no session in which it does not believe.
func (t *sessions) expire(a *apply, c *command.Expire) command.Result {
	var n uint64
	for range c.Limit {
		t.order(a.clock)
		if len(t.deadlines) == 0 || t.deadlines[0].due > a.clock || t.endedEnough(a) {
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
	s.changing()
	s.ended = true
	t.stopHandover(s)
	a.tell(command.Event{Kind: command.EventClosed, Session: s.id})
	if !t.endsWhole(a, s) {
		t.leaveRemains(a, s, crashed)
		return
	}
	for _, p := range t.parts {
		p.ended(a, s.id, crashed)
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
		im := t.saved.freeze(k, func(k *codec.Coder, id codec.RecordID) (any, bool) { id.Addr.(*session).Fields(k); return nil, true })
		k.Defer(func(k *codec.Coder) {
			k.Unlocked(func() { sort.Slice(all, func(i, j int) bool { return all[i].id < all[j].id }) })
			var newest command.SessionID
			if n > 0 {
				newest = all[n-1].id
			}
			im.Newer = func(id codec.RecordID) bool { return id.Addr.(*session).id > newest }
			for i := 0; i < n && k.Yield(); i++ {
				im.Write(k, codec.RecordID{Addr: all[i]})
			}
		})
		return
	}
	for i := 0; i < n && k.Err == nil; i++ {
		s := &session{}
		s.Fields(k)
		if k.Err == nil && t.byID[s.id] != nil {
			k.Fail("session twice")
			return
		}
		t.insert(s)
	}
}

// Fields leaves out requests: locks puts them back.
func (s *session) Fields(k *codec.Coder) {
	k.Uint64((*uint64)(&s.id))
	k.String(&s.opening.node)
	k.Uint64(&s.opening.boot)
	k.Uint64(&s.opening.nonce)
	k.Uint64(&s.ttl)
	k.Uint64(&s.origin)
	k.Int64(&s.since)
	k.Uint64(&s.deadline)
	k.String(&s.ending)
	s.heir.Fields(k)
	k.Uint64(&s.grants)
	k.Uint64(&s.assigned)
	k.Uint64(&s.cancels)
	s.window.Fields(k)
	notes := s.noted()
	codec.List(k, &notes)
	if k.Reading {
		for _, n := range notes {
			s.note(n.Seq, n)
		}
	}
}

// close ends a session for its owner. While others may still believe in what it has, the process
// before or nodes that it has lent tasks to, the session is left to expire then.
func (t *sessions) close(a *apply, s *session, c *command.CloseSession) command.Result {
	s.changing()
	if s.alone <= a.clock || s.seal == "" && a.m.tasks.claimsOf(s.id, 1) == 0 {
		t.end(a, s, c.Lost)
		return command.Result{}
	}
	if s.ending == "" {
		s.ending = "closed"
	}
	a.m.tasks.retire(s.id)
	s.deadline = s.alone
	s.due = s.deadline
	t.deadlines.fix(s.place)
	return command.Result{}
}
