package machine

import (
	"fmt"

	"github.com/clatter-go/clatter/internal/command"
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
	if m.Small() && (m.LastRev <= m.RevStart || m.IDs < m.Floor) {
		return fmt.Errorf("revision %d or id %d is below the start of its era", m.LastRev, m.IDs)
	}
	if !m.Small() && m.IDs>>command.CounterBits != 0 {
		return fmt.Errorf("%d ids do not fit beside an incarnation", m.IDs)
	}
	last := m.WithIncarnation(m.IDs)
	if err := m.sessions.check(command.SessionID(last)); err != nil {
		return err
	}
	if err := m.sessions.checkRemains(command.SessionID(last)); err != nil {
		return err
	}
	if err := m.onceKeys.Check(m.clock); err != nil {
		return err
	}
	if err := m.locks.Check(); err != nil {
		return err
	}
	if err := m.keys.check(func(s command.SessionID) bool { return m.sessions.known(s) != nil }); err != nil {
		return err
	}
	if err := m.locks.Reserved.Check(lockSessions{&m.sessions}); err != nil {
		return err
	}
	if err := m.fences.Check(); err != nil {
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
	return w.checkRefusals()
}
