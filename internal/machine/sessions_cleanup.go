package machine

import (
	"fmt"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// A session that has more than one entry may clean up ends at once all the same, and leaves its
// holds, waits, runs, claims and keys to later entries. Meanwhile nobody can rely on them or is kept out by them:
//
//	holds, waits   are no guards and are never granted; a command for the name removes them first
//	runs           at fences only delay the runs behind them
//	claims         refuse every end; the tasks become ready as the cleanup reaches them
//	keys           read as deleted; see keys_lapsed.go
//
// Such sessions take turns, so a small one does not wait for a large one.

// remains is the sessions that have ended and are not cleaned up.
type remains struct {
	byID  map[command.SessionID]*session
	turns []*session // the next one first
}

const (
	cleanupTurn = 64 // records of one session before the next has its turn
	// A session with at most Bounds.Slice/smallSession records ends whole even if the entry has used its
	// budget, up to endingSlices slices. At twice as many, an Expire stops.
	smallSession = 64
	endingSlices = 4
)

func (r *remains) add(s *session) {
	if r.byID == nil {
		r.byID = map[command.SessionID]*session{}
	}
	r.byID[s.ID] = s
	r.turns = append(r.turns, s)
}

// known returns a session that is open or has remains, or nil.
func (t *sessions) known(id command.SessionID) *session {
	if s := t.open(id); s != nil {
		return s
	}
	return t.remains.byID[id]
}

// each calls do for every session that is open or has remains, in no particular order.
func (t *sessions) each(do func(*session)) {
	for _, s := range t.deadlines {
		do(s)
	}
	for _, s := range t.remains.turns {
		do(s)
	}
}

// endsWhole reports whether the entry can clean up all that a session has, and counts that work.
func (t *sessions) endsWhole(a *apply, s *session) bool {
	if a.Allowed == 0 {
		return true
	}
	spent, slice := &a.Spent[table.WorkEnding], t.limit.BatchSize()
	most := max(a.Allowed-*spent, 0)
	if *spent < endingSlices*slice {
		most = max(most, slice/smallSession)
	}
	n := s.CountRequests() + a.m.fences.CountRuns(s.ID) + a.m.tasks.CountClaims(s.ID, most+1)
	if n <= most {
		n += len(a.m.keys.of(s.ID, most+1-n))
	}
	*spent += 1 + min(n, most) + a.m.tasks.CountQueues(s.ID)
	return n <= most
}

// endedEnough reports whether the entry should end no more sessions.
func (t *sessions) endedEnough(a *apply) bool {
	return a.Allowed != 0 && a.Spent[table.WorkEnding] >= 2*endingSlices*t.limit.BatchSize()
}

// leaveRemains ends a session and does only the cleanup that does not grow with what it has.
func (t *sessions) leaveRemains(a *apply, s *session, crashed bool) {
	m := a.m
	s.Crashed = crashed
	m.tasks.DeferCleanup(&a.Step, &s.Session)
	m.arrival.ended(a, s.ID, crashed)
	t.remove(s)
	s.window = window{}
	s.DropNotes()
	t.remains.add(s)
	a.Behind = true
}

func (t *sessions) next() (uint64, bool) {
	return 0, len(t.remains.turns)+len(t.restarted) > 0 || t.locks.HandingOver()
}

// due continues restarts and handovers, and cleans up after ended sessions. Locks that somebody waits for come first.
func (t *sessions) due(a *apply) {
	t.replaceAll(a)
	t.locks.HandOverAll(&a.Step)
	r := &t.remains
	if len(r.turns) > 0 && r.turns[0].CountRequests() > 0 {
		t.locks.PurgeContended(&a.Step)
	}
	for len(r.turns) > 0 && a.Spend(table.WorkCleanup) {
		s := r.turns[0]
		r.turns[0], r.turns = nil, r.turns[1:]
		if a.m.cleanUp(a, s) {
			delete(r.byID, s.ID)
		} else {
			r.turns = append(r.turns, s)
		}
	}
	a.m.tasks.Settle(&a.Step)
}

// cleanUp gives an ended session one turn, whose first record is paid for. It reports whether nothing is left.
func (m *Machine) cleanUp(a *apply, s *session) (finished bool) {
	n := 0
	more := func() bool { n++; return n == 1 || (n <= cleanupTurn && a.Spend(table.WorkCleanup)) }
	if s.runs == nil {
		s.runs = m.fences.Runs(s.ID)
	}
	for ; len(s.runs) > 0; s.runs = s.runs[1:] {
		if !more() {
			return false
		}
		m.fences.Drop(&a.Step, s.ID, s.runs[0])
	}
	if !m.locks.CleanUp(&a.Step, &s.Requester, more) || !m.tasks.CleanUp(&a.Step, &s.Session, more) {
		return false
	}
	for _, key := range m.keys.of(s.ID, cleanupTurn+1) {
		if !more() {
			return false
		}
		m.keys.expire(a, key)
	}
	return true
}

// Fields codes the remains in the order of their turns. It precedes the sections that refer to them.
func (r *remains) Fields(k *codec.Coder) {
	n := k.Count(len(r.turns))
	for i := 0; i < n && k.Err == nil; i++ {
		var s *session
		if k.Reading {
			s = &session{}
			s.Ended = true
		} else {
			s = r.turns[i]
		}
		k.Uint64((*uint64)(&s.ID))
		k.String(&s.OpenedBy.Node)
		k.Uint64(&s.Boot)
		k.Bool(&s.Crashed)
		k.Bool(&s.OneClaim)
		if k.Reading {
			r.add(s)
		}
	}
}

// checkRemains verifies that no session is there twice. last is the last id that was minted.
func (t *sessions) checkRemains(last command.SessionID) error {
	for _, s := range t.remains.turns {
		if s.ID == 0 || s.ID > last || t.byID[s.ID] != nil || t.remains.byID[s.ID] != s {
			return fmt.Errorf("L3: ended session %x is out of place", uint64(s.ID))
		}
	}
	return nil
}
