package locktable

import (
	"iter"
	"slices"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// The life of an Acquire. It is let in as a request, which waits in the line of each name that
// it is for. Once it is first everywhere, and there is room, it gets a token and is a hold. It
// ends by Release, by CancelWait, with its session, or because time or an operator ended it:
//
//	acquire -> join -> grant -> (release | take | end of the session) -> free -> grant of the next
//
// A release and the grant that it makes possible are one entry of the log, so that there is no
// moment at which the name is free and somebody waits. Only the next in line is told.
//
// What is refused is refused before anything is changed, and a name is not even remembered for
// it. What ends is never refused for want of room.

// Table has the locks and, in spaces of their own, the elections and the semaphores. An
// election is a lock whose holder announces a value and whose changes can be observed;
// a semaphore is one that several may hold, up to a number.
type Table struct {
	names    [3]names           // by Space
	timers   table.Heap[*timer] // what time does to locks and holds
	resumed  []*Requester       // whose handover is under way
	Reserved Reservations       // capacity of the key store that holds have set aside

	// As in Env.
	sessions       Sessions
	limit          *command.Bounds
	shared         *table.Shared
	keep           func(command.Event)
	memoryHalfUsed func() bool

	// Sums, so that nothing has to be counted for a command.
	delays   uint64 // timers that are lock delays
	together uint64 // waits for several locks at once
	requests uint64 // places of holds and waits, of all sessions
	bytes    uint64 // of their details

	searched int // see Searched; it is no part of the state
}

// Env is what the table reads of the rest of the machine, beside the [table.Step] of each command.
type Env struct {
	Bounds   *command.Bounds
	Shared   *table.Shared
	Sessions Sessions

	// Keep adds a published event to the history.
	Keep func(command.Event)
	// MemoryHalfUsed reports whether more than half of the memory that locks may fill is used.
	MemoryHalfUsed func() bool
}

// New returns an empty table, which needs [Table.Attach].
func New() *Table { return &Table{} }

// Attach connects the table to a machine.
func (l *Table) Attach(env Env) {
	l.sessions, l.limit, l.shared, l.keep, l.memoryHalfUsed = env.Sessions, env.Bounds, env.Shared, env.Keep, env.MemoryHalfUsed
}

// lock is one name. Its record outlives its holders, because last does (L2), until
// it has been idle for longer than many others. It has 64 bytes, and the next size that the
// allocator knows is 80: what a name that was taken once does without belongs in its usage.
type lock struct {
	name string
	last command.Token // the last one given; draw alone raises it

	// holder is the first of those who have it, linked by next; nil while it is free. Its
	// prev is the last of them, because a new one goes to the end.
	holder *request

	first   *request // the line, likewise linked
	use     *usage   // nil until somebody has waited or let go
	waiting uint32   // length of the line
	held    uint32   // how many have it
	permits uint16   // of a semaphore; 0 before its first use
	given   uint16   // permits that are held
	space   command.Space
	listed  bool // among the idle, see names
	gone    bool // forgotten, by a command that may still have it in hand
}

// request is an Acquire that was let in: a wait, and once it has a token, a hold.
// (session, seq) is its identity for ever. Its token is none: readers who are together
// share one, and a late release of a reader who is gone would take the lock from the same
// reader, who has it again.
//
// One for several locks has a place, which is a request too, in the line of each; they
// share their details.
type request struct {
	lock       *lock
	session    *Requester
	seq        uint64               // of its Acquire
	token      command.Token        // 0 while it waits
	since      int64                // wall clock, for people
	from       uint64               // cluster clock, of the wait and then of the hold
	prev, next *request             // in the line, or among the holders
	siblings   table.Links[request] // in Requester.bySeq
	shared     bool                 // a reader
	more       *details             // nil if all of it is zero, as it mostly is
}

// details is what few requests have, kept apart because there may be very many holds.
type details struct {
	// As in Acquire.
	label     string
	value     []byte
	lineage   []command.HoldRef
	lockDelay uint64 // ns
	score     uint64
	maxHold   uint64 // ns

	slots  []uint64   // of a semaphore, as many as it asks for; their numbers once it is a hold
	places []*request // of one for several locks, by name
	under  []*request // waits made in the context of this hold, by (session, seq)
	timer  *timer     // nil, or when time will do something to this hold
	wanted uint64     // cluster time until which it was asked back; 0 if it was not
	reason string     // and why
	ending bool       // the owner was told to let go; the timer frees it
}

// detail returns the details for reading. What it returns may belong to nobody: a change
// of it would be lost.
func (r *request) detail() *details {
	if r.more == nil {
		return &details{}
	}
	return r.more
}

// fill returns the details for writing.
func (r *request) fill() *details {
	if r.more == nil {
		r.more = &details{}
	}
	return r.more
}

func (r *request) ref() command.HoldRef { return command.HoldRef{Session: r.session.ID, Seq: r.seq} }

func (r *request) held() bool { return r.token != 0 }

// places yields the places of a request, one for each lock that it is for.
func (r *request) places() iter.Seq[*request] {
	return func(yield func(*request) bool) {
		if r.more == nil || r.more.places == nil {
			yield(r)
			return
		}
		for _, p := range r.more.places {
			if !yield(p) {
				return
			}
		}
	}
}

// whole returns the place by which the session knows the request: the first, since there
// is one entry for all places in Requester.requests.
func (r *request) whole() *request {
	if r.more == nil || r.more.places == nil {
		return r
	}
	return r.more.places[0]
}

// Acquire grants what is free, or lets the request into the line.
//
// Whoever is granted at once has that as the answer; who is queued hears of it by an
// event. A wait that could never end is taken out again and answered Deadlock. A request that is
// not granted at once recalls the retained locks in its way.
func (l *Table) Acquire(a *table.Step, s *Requester, c *command.Acquire) command.Result {
	if why := c.Problem(); why != "" {
		return table.Invalid("acquire: " + why)
	}
	l.purge(a, c.Space, c.Name)
	for _, name := range c.More {
		l.purge(a, c.Space, name)
	}
	retain := takeRetainMark(a, c)
	if r := l.inherited(s, c); r != nil {
		return l.reclaim(a, r, c)
	}
	if r := l.refuse(a.Clock, c); r.Code != command.OK {
		l.recallAll(a, c)
		return r
	}
	c.Lineage = l.known(c.Lineage)
	r := &request{session: s, seq: a.Seq, since: a.Wall, from: a.Clock, shared: c.Shared, more: detailsOf(c)}
	place := l.stand(r, c)
	l.tie(r)
	s.enlist(r)
	// It stands last everywhere, so that what lets it in at one name lets it in at all.
	if l.grant(a, r.lock, r); r.held() {
		if retain && l.retain(a, r) {
			return command.Result{Token: r.token, N: 1}
		}
		return r.taken()
	}
	l.recallAll(a, c)
	if cycle := l.deadlock(r); cycle != nil {
		l.withdraw(r)
		l.settle(a, r)
		return command.Result{Code: command.Deadlock, Body: command.Encode(cycle)}
	}
	l.hang(r)
	for p := range r.places() {
		l.rank(p.lock)
	}
	return command.Result{Code: command.Queued, N: place}
}

// stand puts a request in the line of each of its names and returns its hindmost place.
func (l *Table) stand(r *request, c *command.Acquire) (place uint64) {
	r.lock = l.inUse(c.Space, c.Name)
	if r.lock.permits == 0 {
		r.lock.permits = uint16(c.Limit)
	}
	if len(c.More) > 0 {
		r.more.places = append(r.more.places, r)
		for _, name := range c.More {
			p := *r
			p.lock = l.inUse(c.Space, name)
			r.more.places = append(r.more.places, &p)
		}
		l.together++
	}
	for p := range r.places() {
		place = max(place, p.lock.join(p))
	}
	return place
}

// detailsOf copies what would alias the entry.
func detailsOf(c *command.Acquire) *details {
	plain := c.Label == "" && len(c.Value) == 0 && len(c.Lineage) == 0
	if plain && c.LockDelay == 0 && c.Score == 0 && c.MaxHold == 0 && c.Permits == 0 && len(c.More) == 0 {
		return nil
	}
	d := &details{label: c.Label, value: table.Clone(c.Value), lineage: c.Lineage, lockDelay: c.LockDelay, score: c.Score, maxHold: c.MaxHold}
	if c.Permits > 0 {
		d.slots = make([]uint64, c.Permits)
	}
	return d
}

// taken answers whoever was granted: several locks, and permits, are listed one by one.
func (r *request) taken() command.Result {
	res := command.Result{Token: r.token}
	if r.more == nil || r.more.places == nil && r.more.slots == nil {
		return res
	}
	var g command.Grants
	for p := range r.places() {
		for _, slot := range r.more.slots {
			g.Each = append(g.Each, command.Grant{Name: p.lock.name, Slot: slot, Token: p.token})
		}
		if r.more.slots == nil {
			g.Each = append(g.Each, command.Grant{Name: p.lock.name, Token: p.token})
		}
	}
	res.Body = command.Encode(&g)
	return res
}

// request finds what Acquire seq of s became, if it still holds or waits.
func (s *Requester) request(space command.Space, name string, seq uint64) *request {
	if r := s.asked(seq); r != nil && r.lock.space == space && r.lock.name == name {
		return r
	}
	return nil
}

// Holds reports whether a hold is current: the check of guards. It is made in the same
// apply as the write that they guard, so that no clock matters: between check and write
// there is nothing in which the hold could be lost.
//
// From cluster version 4 on, the hold of a session from before a restore is no guard, although its name is
// still taken: its holder has computed the write from a state that is gone.
func (l *Table) Holds(a *table.Step, g *command.Guard) bool {
	s := l.sessions.Open(g.Hold.Session)
	if s == nil || a.ClusterVersion >= version.Fourth && uint64(s.ID) <= a.Base() {
		return false
	}
	r := s.request(g.Space, g.Name, g.Hold.Seq)
	return r != nil && r.held() && r.token == g.Token
}

// Cancel ends a wait whose caller does not wait any more. OK with a token: the target
// had been granted and is released now. Cancelled: it never held. NotFound: it neither holds
// nor waits, because it has ended or has not arrived yet.
func (l *Table) Cancel(a *table.Step, s *Requester, c *command.CancelWait) command.Result {
	if c.Target == 0 {
		return table.Invalid("cancel: the target is no sequence")
	}
	delete(s.notes, c.Target)
	r := s.request(c.Space, c.Name, c.Target)
	if r == nil {
		if s.asked(c.Target) != nil {
			return table.Invalid("cancel: the target is for another name")
		}
		return command.Result{Code: command.NotFound}
	}
	if r.held() {
		l.Release(a, s, &command.Release{Space: c.Space, Name: c.Name, Target: c.Target, Token: r.token})
		return command.Result{Token: r.token}
	}
	l.withdraw(r)
	l.settle(a, r)
	return command.Result{Code: command.Cancelled}
}

// withdraw takes a wait out of its lines. Who stood behind it may be able to go on:
// settle finds out.
func (l *Table) withdraw(r *request) {
	l.changingRequest(r)
	l.unhang(r)
	for p := range r.places() {
		p.lock.leave(p)
		l.rank(p.lock)
	}
	if r.detail().places != nil {
		l.together--
	}
	l.untie(r)
}

// settle hands over, at the names of a request that has gone, whatever that made free.
func (l *Table) settle(a *table.Step, r *request) {
	for p := range r.places() {
		l.grant(a, p.lock, nil)
		l.rest(p.lock)
	}
}

// Release frees a hold. The name goes to the next in line in the same entry.
//
// It names the hold and its token. So a copy that comes late, when the same session has
// the lock again, frees nothing.
func (l *Table) Release(a *table.Step, s *Requester, c *command.Release) command.Result {
	r := s.request(c.Space, c.Name, c.Target)
	if r != nil && r.held() && r.token != c.Token {
		return command.Result{Code: command.StaleToken} // it is ending as before, if it was: its owner must go on hearing that
	}
	delete(s.notes, c.Target) // whoever was told to let go has
	if r == nil || !r.held() {
		return command.Result{Code: command.NotFound}
	}
	l.free(a, r, false)
	return command.Result{Token: r.token}
}

// free takes a hold away and hands over. lost says that its owner did not give it back:
// its lock delay keeps the name taken first, for what the owner may have begun and nobody
// can stop, such as a request to another system.
func (l *Table) free(a *table.Step, r *request, lost bool) {
	l.changingRequest(r)
	l.untie(r)
	var delay uint64
	if more := r.detail(); more.timer != nil || lost {
		l.disarm(more)
		if lost {
			delay = more.lockDelay
		}
	}
	// All of them are free before any is granted: the next in line may want several of
	// them, and would be found not to fit at the first.
	for p := range r.places() {
		p.lock.unseat(p)
		l.used(p.lock).ended(a, p, lost)
		if delay > 0 {
			l.postpone(p.lock, table.Later(a.Clock, delay))
		}
	}
	for p := range r.places() {
		l.grant(a, p.lock, nil)
		if p.lock.holder == nil {
			l.observed(a, p.lock)
			l.rest(p.lock)
		}
	}
}

// Announce changes what a leader says of itself.
func (l *Table) Announce(a *table.Step, s *Requester, c *command.Announce) command.Result {
	if len(c.Value) > command.MaxValue {
		return table.Invalid("announce: value is larger than 64 KiB")
	}
	r := s.request(command.SpaceElection, c.Name, c.Target)
	if r == nil || !r.held() || r.token != c.Token {
		return command.Result{Code: command.StaleToken}
	}
	l.changingRequest(r)
	more := r.fill()
	was, will := uint64(len(more.value)), uint64(len(c.Value))
	if will > was && l.bytes-was+will > l.limit.RequestBytes {
		return table.Full(command.BoundRequestBytes, requestBytes, l.limit.RequestBytes)
	}
	l.bytes += will - was
	more.value = table.Clone(c.Value)
	return command.Result{Token: r.token, Rev: l.observed(a, r.lock)}
}

// Downgrade makes a reader of a writer, under the next token: the old one stays that of a
// writer, and a late release by it frees nothing.
func (l *Table) Downgrade(a *table.Step, s *Requester, c *command.Downgrade) command.Result {
	r := s.request(command.SpaceLock, c.Name, c.Target)
	if r == nil || !r.held() || r.token != c.Token {
		return command.Result{Code: command.StaleToken}
	}
	if r.shared || r.detail().places != nil {
		return table.Invalid("downgrade: only a single lock held for writing can be")
	}
	l.changingRequest(r)
	if r.retained(a) {
		l.endRetention(r)
	}
	r.shared, r.token = true, r.lock.draw(a)
	l.grant(a, r.lock, nil)
	return command.Result{Token: r.token}
}

// SessionEnded takes a session out of all lines first, so that none of its own waits is
// granted what its holds leave.
func (l *Table) SessionEnded(a *table.Step, s *Requester, crashed bool) {
	left := l.withdrawAll(s)
	for s.bySeq.First != nil { // its holds are all that is left
		l.free(a, s.bySeq.First, crashed)
	}
	for _, r := range left {
		l.settle(a, r)
	}
}

// withdrawAll takes the waits of a session out of their lines and returns them.
func (l *Table) withdrawAll(s *Requester) (left []*request) {
	for r := s.bySeq.Last; len(left) < s.waits; r = r.siblings.Prev { // waits are mostly the newest
		if !r.held() {
			left = append(left, r)
		}
	}
	slices.Reverse(left)
	for _, r := range left {
		l.withdraw(r)
	}
	return left
}

// changing is the write barrier of a lock, with its holds and waits.
func (l *Table) changing(k *lock) { l.of(k.space).saved.BeforeWrite(k) }

// changingRequest is the write barrier of all locks that a hold or wait is for.
func (l *Table) changingRequest(r *request) {
	if r.more == nil || r.more.places == nil {
		l.changing(r.lock)
		return
	}
	for _, p := range r.more.places {
		l.changing(p.lock)
	}
}
