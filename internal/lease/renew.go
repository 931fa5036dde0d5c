package lease

import (
	"cmp"
	"container/heap"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/flow"
	"github.com/clatter-go/clatter/internal/outcome"
)

// The owner's side of a lease. What is counted here is counted from when something was
// sent, on a clock that no other node sees; the cluster counts from when that was applied,
// which is later, and adds a tenth where the owner takes one off. So the owner has stopped
// before anybody else begins, unless clocks run more than a tenth apart.
//
// With a TTL of 10 s, and nobody who answers after the renewal at 0:
//
//	2 s        the next renewal is due, and again whenever one has failed
//	8 s        the session has ended for its owner: its contexts end
//	9 s        whoever was told to stop has had a second to do so
//	11 s       the cluster may end it, and give what it held to the next
//
// All of it rests on looking at the clock often enough, and on never counting a renewal from its
// answer: one that was under way for 5 s would make the owner believe 5 s too long.

// interval is the time between two renewals. The cluster counts on it.
func (s *Session) interval() time.Duration { return time.Duration(command.Interval(uint64(s.ttl))) }

// life is how long the owner believes after the send of an acknowledged renewal. A tenth
// is the margin for clocks that run at other rates, which the cluster adds on its side as
// well; what is taken off beyond it is the time in which functions are told to stop.
func (s *Session) life() time.Duration { return s.ttl*9/10 - s.grace() }

// grace is what functions that are told to stop have for that at least.
func (s *Session) grace() time.Duration { return min(s.ttl/10, time.Second) }

// agenda has the open sessions of a node, the one to be looked at next first: a node may
// have very many, of which few need anything at one time.
type agenda []*Session

func (a agenda) Len() int           { return len(a) }
func (a agenda) Less(i, j int) bool { return a[i].due < a[j].due }
func (a agenda) Swap(i, j int)      { a[i], a[j] = a[j], a[i]; a[i].place, a[j].place = i, j }
func (a *agenda) Push(x any)        { s := x.(*Session); s.place = len(*a); *a = append(*a, s) }

func (a *agenda) Pop() any {
	last := len(*a) - 1
	s := (*a)[last]
	(*a)[last], s.place = nil, -1
	*a = (*a)[:last]
	return s
}

// never is when a session is due that is being looked at.
const never = time.Duration(1<<63 - 1)

// take returns the sessions that are due. They stay in the agenda.
func (k *Keeper) take(now time.Duration) (due []*Session) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for len(k.open) > 0 && k.open[0].due <= now {
		s := k.open[0]
		s.due = never
		heap.Fix(&k.open, 0)
		due = append(due, s)
	}
	return due
}

// plan has a session looked at by then at the latest.
func (k *Keeper) plan(s *Session, at time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if s.place >= 0 && at < s.due {
		s.due = at
		heap.Fix(&k.open, s.place)
	}
}

// look has sessions looked at now.
func (k *Keeper) look(all ...*Session) {
	for _, s := range all {
		k.plan(s, 0)
	}
	select {
	case k.wake <- struct{}{}:
	default:
	}
}

// wakeUp is how long after a suspend contexts may still live. Timers stand still in a
// suspend, so nothing but looking at the clock tells that there was one. A look costs two
// system calls, so four a second are nothing.
const wakeUp = 250 * time.Millisecond

// pause is how long nothing is due.
func (k *Keeper) pause() time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.open) == 0 {
		return time.Minute // the first session wakes the loop
	}
	return min(max(k.open[0].due-k.now(), time.Millisecond), wakeUp)
}

// renew is the loop that keeps the sessions: it renews those that are due in one
// command and ends those whose time has passed.
func (k *Keeper) renew() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-k.ctx.Done():
			return
		case <-k.wake:
		case <-timer.C:
		}
		// In the background: the loop must go on looking at the clock while an answer is
		// awaited.
		if due := k.round(); len(due) > 0 {
			k.work.Go(func() { k.renewAll(due) })
		}
		timer.Reset(k.pause())
	}
}

// round does what is due and returns what is to be renewed now. A renewal that is not
// answered holds up nobody but its own sessions.
func (k *Keeper) round() (due []*Session) {
	now := k.now()
	for _, s := range k.take(now) {
		renew, next := s.attend(now)
		if renew {
			due = append(due, s)
		}
		k.plan(s, next)
	}
	slices.SortFunc(due, func(a, b *Session) int { return cmp.Compare(a.id, b.id) })
	return due
}

// attend does what a session needs now, and says whether to renew it and when to look again.
func (s *Session) attend(now time.Duration) (renew bool, next time.Duration) {
	s.mu.Lock()
	n := s.needs(now)
	s.mu.Unlock()
	if n.check {
		s.keeper.examine(s)
	}
	if n.end {
		s.expire()
	}
	return n.renewal, n.next
}

// needs is what is to be done for a session at one look.
type needs struct {
	end     bool          // its lease has run out
	check   bool          // a health check is to begin
	renewal bool          // it is to be renewed
	next    time.Duration // owner's clock: when to look again
}

// needs decides what a session needs. A renewal or a check that it asks for counts as begun.
// s.mu is held.
func (s *Session) needs(now time.Duration) needs {
	ends := s.sent + s.life()
	if s.lost != nil || now >= ends {
		return needs{end: s.lost == nil, next: never}
	}
	check, again := s.health.begin(now)
	n := needs{check: check, next: min(ends, s.warn(now, ends), again)}
	switch at := s.renewal(); {
	case s.renewing || s.health.ill(now) != nil: // who is ill is not renewed, and loses what it has
	case now < at:
		n.next = min(n.next, at)
	default:
		s.renewing, s.tried, n.renewal = true, now, true
	}
	return n
}

// renewal is when to renew. It is on a tick that the sessions of one TTL have in common,
// so that one command serves many of them. A renewal without an answer is repeated after a
// quarter of the interval. s.mu is held.
func (s *Session) renewal() time.Duration {
	tick := max(s.interval()/4, 1)
	at := (s.sent + s.interval()).Truncate(tick)
	if s.tried > s.sent {
		at = max(at, s.tried+tick)
	}
	return at
}

// maxRenewalWait limits how long an answer to a renewal is awaited, and so the renewals in flight.
const maxRenewalWait = 30 * time.Second

// renewAll is one round. The new deadlines count from before the command is sent. If it is not
// answered within the shortest patience, the next round may begin, whose later send time is worth
// more. A late answer still counts: on a slow link, every answer may be late.
func (k *Keeper) renewAll(due []*Session) {
	patience, began := 2*time.Second, k.now()
	for _, s := range due {
		patience = min(patience, s.patience(began))
	}
	patience = max(patience, 100*time.Millisecond)
	ctx, cancel := context.WithTimeout(k.ctx, maxRenewalWait)
	defer cancel()
	next := sync.OnceFunc(func() {
		for _, s := range due {
			s.rest() // without an answer the deadline stands, and a later round tries again
		}
		k.look(due...)
	})
	defer next()
	overdue := time.AfterFunc(patience, func() {
		next()
		cancelWhenLost(ctx, cancel, due)
	})
	defer overdue.Stop()
	// The time of this attempt goes with it, so that a late answer to an earlier one is
	// counted from that one's send.
	sent := k.now()
	states, err := k.keepAlive(ctx, due...)
	if errors.Is(err, errMalformed) {
		k.log.Warn("the answer to a renewal is malformed", "sessions", len(due), "err", err)
	}
	if err != nil {
		return
	}
	now := k.now() // once for all: it costs two system calls
	for i, s := range due {
		s.renewed(sent, now, states[i])
	}
}

// patience returns how long a renewal that begins now holds up the next one. That is an interval, or
// half of it if the previous renewal is overdue too. When all answers are slow, as on slow disks, the time
// between two renewals is taken from the time that an answer may take.
func (s *Session) patience(now time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now-s.sent > s.interval()*3/2 {
		return s.interval() / 2
	}
	return s.interval()
}

// cancelWhenLost gives up a renewal as soon as one of its sessions has ended, because the next
// leader would otherwise be sent it (protocol 24).
func cancelWhenLost(ctx context.Context, cancel func(), due []*Session) {
	for _, s := range due {
		stop := context.AfterFunc(s.ctx, cancel)
		context.AfterFunc(ctx, func() { stop() })
	}
}

// rest says that the next renewal of the session may begin.
func (s *Session) rest() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.renewing = false
}

// errMalformed is worth a line in the log; other errors of a renewal are those of a
// network.
var errMalformed = errors.New("malformed answer")

// keepAlive sends one renewal of sessions and returns what the cluster says of each.
func (k *Keeper) keepAlive(ctx context.Context, due ...*Session) ([]command.SessionState, error) {
	var m command.KeepAlive
	m.Sessions = make([]command.SessionID, len(due))
	for i, s := range due {
		m.Sessions[i] = s.id
		if s.boot > 0 { // most never were resumed, and a list of zeros would cost a byte for each
			m.Boots = append(m.Boots, make([]uint64, i+1-len(m.Boots))...)
			m.Boots[i] = s.boot
		}
	}
	res, err := k.Do(ctx, command.Cmd{Op: command.OpKeepAlive, Body: command.Encode(&m)}, nil)
	switch {
	case err != nil:
		return nil, err
	case res.Code != command.OK:
		return nil, outcome.Refused("renew", res)
	}
	ans, err := m.Answer(&res)
	if err != nil || len(ans.States) != len(due) {
		return nil, errors.Join(fmt.Errorf("%w: %d states of %d sessions", errMalformed, len(ans.States), len(due)), err)
	}
	return ans.States, nil
}

// renewed takes the answer to a renewal that was sent at the given time, and came by now.
func (s *Session) renewed(sent, now time.Duration, st command.SessionState) {
	s.heed(st.Notes)
	if st.Ended != "" {
		s.marked(st.Ended)
		return
	}
	s.mu.Lock()
	ok := s.extend(sent, now, &st)
	behind := s.lacksNotices(&st)
	s.mu.Unlock()
	if !ok {
		s.lose(s.expiry())
		return
	}
	s.ask(&st.Grants)
	s.acknowledgeIfIdle()
	if behind {
		s.keeper.Go(func(ctx context.Context) { s.awaitNotices(ctx, st) })
	}
}

// noticeGrace is how long task notices may arrive after the answer to a renewal that counts them.
// They reach the session through another goroutine, so under load the answer often comes first.
const noticeGrace = 50 * time.Millisecond

// lacksNotices reports whether st counts task notices that have not arrived. s.mu is held.
func (s *Session) lacksNotices(st *command.SessionState) bool {
	return s.tasks != nil && (st.Assigned > s.assigned || st.Cancels > s.cancels)
}

// awaitNotices has all claims read again if notices that st counts are lost. That takes a read for
// each queue of the session, and hands back the tasks that have not arrived. The renewal may have
// overtaken them, so they count as lost only after the answer to a barrier, which cannot.
func (s *Session) awaitNotices(ctx context.Context, st command.SessionState) {
	ctx, cancel := context.WithTimeout(ctx, maxRenewalWait)
	defer cancel()
	missing := func() bool {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(noticeGrace):
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.lost == nil && s.lacksNotices(&st)
	}
	if !missing() {
		return
	}
	// After an error, the next renewal shows whether they are still missing.
	if _, err := s.keeper.Do(ctx, flow.Barrier(), nil); err != nil || !missing() {
		return
	}
	s.mu.Lock()
	lost, tasks := s.lost == nil && s.lacksNotices(&st), s.tasks
	s.assigned, s.cancels = max(s.assigned, st.Assigned), max(s.cancels, st.Cancels)
	s.mu.Unlock()
	if lost {
		tasks(command.Event{Session: s.id})
	}
}

// extend counts a renewal, from when it was sent and never from when its answer came, which
// may have been under way for long (S1). It reports false if that came too late: whoever
// relied on the session has been told that it has ended, or is about to be, and final is
// final. s.mu is held.
func (s *Session) extend(sent, now time.Duration, st *command.SessionState) bool {
	if !st.Open || s.lost != nil || now >= s.sent+s.life() {
		return false
	}
	s.sent = max(s.sent, sent)
	return true
}
