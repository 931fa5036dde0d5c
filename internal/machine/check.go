package machine

import (
	"fmt"
	"slices"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// Check returns the first invariant that the state breaks, or nil. It looks at
// everything, so it costs as much as a snapshot.
//
// Tests call it after every entry. A replica calls it for a snapshot before it takes that
// over: a state that is damaged, and that its checksum did not betray, is refused and
// fetched again, instead of being served.
func (m *Machine) Check() error {
	if err := m.seats.check(); err != nil {
		return err
	}
	if m.IDs>>command.CounterBits != 0 {
		return fmt.Errorf("%d ids do not fit beside an incarnation", m.IDs)
	}
	last := m.WithIncarnation(m.IDs)
	if err := m.sessions.check(command.SessionID(last)); err != nil {
		return err
	}
	if err := m.sessions.checkRemains(command.SessionID(last)); err != nil {
		return err
	}
	if err := m.onceKeys.check(m.clock); err != nil {
		return err
	}
	if err := m.requests.check(m.clock); err != nil {
		return err
	}
	if err := m.locks.check(m.ClusterVersion); err != nil {
		return err
	}
	if err := m.keys.check(func(s command.SessionID) bool { return m.sessions.known(s) != nil }); err != nil {
		return err
	}
	if err := m.locks.reserved.check(&m.sessions); err != nil {
		return err
	}
	if err := m.fences.check(); err != nil {
		return err
	}
	if err := m.limits.Check(m.clock); err != nil {
		return err
	}
	if err := m.arrival.check(&m.sessions); err != nil {
		return err
	}
	return m.tasks.Check(command.TaskID(last), m.clock)
}

// check verifies L3 and L4 as far as the sessions go. last is the last id that was
// minted: one above it would be given to two.
func (t *sessions) check(last command.SessionID) error {
	if len(t.deadlines) != len(t.byID) || len(t.opened) != len(t.byID) {
		return fmt.Errorf("L3: %d sessions, %d deadlines, %d openings", len(t.byID), len(t.deadlines), len(t.opened))
	}
	var answers uint64
	for i, s := range t.deadlines {
		answers += s.window.weight()
		if s.place != i || t.byID[s.ID] != s || s.Ended || s.ID > last || i > 0 && s.Less(t.deadlines[(i-1)/2]) {
			return fmt.Errorf("L3: session %x is out of place", uint64(s.ID))
		}
		if err := s.window.check(); err != nil {
			return fmt.Errorf("L4: session %x %w", uint64(s.ID), err)
		}
		if s.due > s.Deadline {
			return fmt.Errorf("L3: session %x ends at %d and is due at %d", uint64(s.ID), s.Deadline, s.due)
		}
		if err := s.checkHeir(); err != nil {
			return err
		}
		if o := t.origins[s.origin]; s.origin != 0 && (o == nil || !o.checkBoot(s) || o.sessions[s.ID] != s) {
			return fmt.Errorf("L3: session %x of boot %d is beside those of another boot of its directory", uint64(s.ID), s.OpenedBy.Boot)
		}
	}
	if answers != t.answers {
		return fmt.Errorf("sessions: they remember %d bytes of answers and are counted as %d", answers, t.answers)
	}
	return nil
}

// check verifies that no sequence is in two states at once.
func (w *window) check() error {
	from := w.floor
	for _, d := range w.done {
		if d.from <= from || d.to <= d.from {
			return fmt.Errorf("has its forgotten sequences out of order at %d", d.from)
		}
		from = d.to
	}
	for seq := range w.answers {
		if w.forgotten(seq) {
			return fmt.Errorf("keeps and forgets the answer to %d", seq)
		}
	}
	return nil
}

// check verifies L1 to L3, and the sums that commands rely on instead of counting.
func (l *locks) check(v uint8) error {
	idle := l.limit.Idle
	if v >= version.Second { // a lowered limit is reached over several entries
		idle = 1<<64 - 1
	}
	var tied, delays, together uint64
	for i := range l.names {
		for one := range l.names[i].from("") {
			n, err := one.check(l)
			if err != nil {
				return err
			}
			tied += n
			if one.delay() != nil {
				delays++
			}
		}
		if err := l.names[i].check(idle); err != nil {
			return err
		}
	}
	timers := delays
	for _, s := range slices.Concat(l.sessions.deadlines, l.sessions.remains.turns) {
		waits := 0
		for _, r := range s.requests {
			if r.detail().timer != nil {
				timers++
			}
			if !r.held() {
				waits++
			}
			if !r.held() && (r.detail().timer != nil || r.detail().ending) {
				return fmt.Errorf("L1: a wait for %q is to end as a hold", r.lock.name)
			}
			if !r.held() && r.detail().places != nil {
				together++
			}
		}
		if waits != s.waits {
			return fmt.Errorf("L3: session %x waits for %d names and is counted as waiting for %d", uint64(s.ID), waits, s.waits)
		}
	}
	if delays != l.delays || timers != uint64(len(l.timers)) || together != l.together {
		return fmt.Errorf("L1: %d locks are delayed, %d timers are set, %d waits are for several locks: counted as %d, %d, %d",
			delays, timers, together, l.delays, len(l.timers), l.together)
	}
	requests, bytes := l.checkSums()
	if tied != requests {
		return fmt.Errorf("L3: the lines have %d requests and the sessions %d", tied, requests)
	}
	if requests != l.requests || bytes != l.bytes {
		return fmt.Errorf("locks: %d requests of %d bytes are counted as %d of %d", requests, bytes, l.requests, l.bytes)
	}
	return nil
}

// check returns how many requests a lock has.
func (k *lock) check(l *locks) (tied uint64, err error) {
	if k.first != nil && k.first.ready() {
		return 0, fmt.Errorf("L1: %q has room for the first of %d who wait", k.name, k.waiting)
	}
	var last *request
	given := map[uint64]bool{}
	for h := k.holder; h != nil; last, h = h, h.next {
		if why := k.checkHolder(h, given); why != "" {
			return 0, fmt.Errorf("%s: %q is held with token %d, the last one was %d", why, k.name, h.token, k.last)
		}
		if !h.tied(k, l) {
			return 0, fmt.Errorf("L3: %q is held by a session that is not open", k.name)
		}
		tied++
	}
	if tied != uint64(k.held) {
		return 0, fmt.Errorf("L1: %q has %d holders and is counted as having %d", k.name, tied, k.held)
	}
	if len(given) != int(k.given) {
		return 0, fmt.Errorf("L1: %d permits of %q are held and counted as %d", len(given), k.name, k.given)
	}
	if k.holder != nil && k.holder.prev != last {
		return 0, fmt.Errorf("L1: the holders of %q end elsewhere", k.name)
	}
	var prev *request
	for r := k.first; r != nil; prev, r = r, r.next {
		if r.ahead() != prev || r.held() || prev != nil && prev.detail().score < r.detail().score {
			return 0, fmt.Errorf("L1: the line of %q is out of order", k.name)
		}
		if !r.tied(k, l) {
			return 0, fmt.Errorf("L3: a session that is not open waits for %q", k.name)
		}
		tied++
	}
	if k.tail() != prev {
		return 0, fmt.Errorf("L1: the line of %q ends elsewhere", k.name)
	}
	return tied, nil
}

// checkHolder says what is wrong with one of those who have a lock beside the others. The
// holders of a lock have its last token, all of them or the one. Those of a semaphore have
// one each, growing, and no number of a permit twice: given has those of the ones before.
func (k *lock) checkHolder(h *request, given map[uint64]bool) string {
	if k.space != command.SpaceSemaphore {
		if h.token != k.last || h.token == 0 {
			return "L2"
		}
		if h.next != nil && !(h.shared && h.next.shared) {
			return "L1"
		}
		return ""
	}
	if h.token > k.last || h.token == 0 || h.next != nil && h.next.token <= h.token {
		return "L2"
	}
	for _, s := range h.detail().slots {
		if given[s] {
			return "L1"
		}
		given[s] = true
	}
	return ""
}

// tied reports whether a place belongs to a request of a session that is open or being cleaned up.
func (r *request) tied(k *lock, l *locks) bool {
	if r.lock != k || l.sessions.known(r.session.ID) != r.session {
		return false
	}
	whole := r.session.requests[r.seq]
	return whole == r || whole != nil && slices.Contains(whole.detail().places, r)
}
