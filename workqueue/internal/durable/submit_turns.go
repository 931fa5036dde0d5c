package durable

import (
	"container/list"
	"time"
)

// turns divides a queue's outbox among its fair keys, by two rules:
//
//   - The keys that wait take turns, with one submission each. One that does not fit into the window of flightTasks
//     keeps its turn, so that a large submission cannot starve.
//   - Meanwhile the keys that have less than an equal share of the window in flight use a reserve of the same size.
//     Otherwise they would wait a round trip for room whenever another key has filled the window.
//
// A single key never uses the reserve. submitter.mu guards the fields.
type turns struct {
	lines    map[string]*keyLine // of the keys with submissions in the outbox or in flight
	waiting  list.List           // of the *keyLine with submissions in the outbox; it is the first one's turn
	reserved int                 // the part of submitter.aloft that is in the reserve
}

// keyLine is the submissions of one fair key.
type keyLine struct {
	key            string
	oldest, newest *submission   // in the outbox
	turn           *list.Element // in turns.waiting; nil if none is in the outbox
	aloft          int           // its part of submitter.aloft
}

// linePlace is the place of a submission in turns.
type linePlace struct {
	line         *keyLine
	older, newer *submission
	reserved     bool // it was sent in the reserve
}

// push adds s to the line of its key. A submission with several keys counts as one without a key.
func (t *turns) push(s *submission) {
	key, _ := s.commonKey()
	l := t.lines[key]
	if l == nil {
		if t.lines == nil {
			t.lines = map[string]*keyLine{}
		}
		l = &keyLine{key: key}
		t.lines[key] = l
	}

	s.inLine = linePlace{line: l, older: l.newest}
	if l.newest == nil {
		l.oldest, l.turn = s, t.waiting.PushBack(l)
	} else {
		l.newest.inLine.newer = s
	}
	l.newest = s
}

// remove takes s out of its line.
func (t *turns) remove(s *submission) {
	l, older, newer := s.inLine.line, s.inLine.older, s.inLine.newer
	if older == nil {
		l.oldest = newer
	} else {
		older.inLine.newer = newer
	}
	if newer == nil {
		l.newest = older
	} else {
		newer.inLine.older = older
	}
	s.inLine.older, s.inLine.newer = nil, nil

	if l.oldest == nil {
		t.waiting.Remove(l.turn)
		l.turn = nil
		t.forgetIdle(l)
	}
}

// send counts s as in flight, and ends the turn of its key. s must still be in its line.
func (t *turns) send(s *submission, reserved bool) {
	l := s.inLine.line
	l.aloft += s.weight()
	t.waiting.MoveToBack(l.turn)
	if reserved {
		s.inLine.reserved = true
		t.reserved += s.weight()
	}
}

// free reverses the counts of send.
func (t *turns) free(s *submission) {
	l := s.inLine.line
	l.aloft -= s.weight()
	if s.inLine.reserved {
		t.reserved -= s.weight()
	}
	t.forgetIdle(l)
}

func (t *turns) forgetIdle(l *keyLine) {
	if l.turn == nil && l.aloft == 0 {
		delete(t.lines, l.key)
	}
}

// nextWaiting returns the submission whose turn it is, or nil. While the outbox skips even its oldest submission,
// that is the newest of any key, because with many keys the turns are the order of arrival. b.mu is held.
func (b *submitter) nextWaiting(now time.Duration) *submission {
	w := b.outbox.Next(now)
	if w == nil {
		return nil
	}
	if b.turns.waiting.Len() == 1 || b.outbox.Skips(w, now) {
		return w.Call
	}
	l, _ := b.turns.waiting.Front().Value.(*keyLine)
	return b.nextOf(l, now)
}

// nextOf returns the submission that a waiting key sends next. b.mu is held.
func (b *submitter) nextOf(l *keyLine, now time.Duration) *submission {
	if b.outbox.Skips(l.oldest.waiter, now) {
		return l.newest
	}
	return l.oldest
}

// fitsWindow reports whether s may be sent without the reserve. One above the limit flies alone, since it must fly
// at all. b.mu is held.
func (b *submitter) fitsWindow(s *submission) bool {
	used := b.aloft - b.turns.reserved
	return used == 0 || used+s.weight() <= flightTasks
}

// nextForReserve returns the first submission that fits into the reserve and into the share of its key, or nil.
// It looks at no more than flightTasks keys, since more have no share. b.mu is held.
func (b *submitter) nextForReserve(now time.Duration) *submission {
	t := &b.turns
	share, room := flightTasks/max(t.waiting.Len(), 2), flightTasks-t.reserved
	if share == 0 || room == 0 {
		return nil
	}

	for e := t.waiting.Front(); e != nil; e = e.Next() {
		l, _ := e.Value.(*keyLine)
		if s := b.nextOf(l, now); s.weight() <= min(share-l.aloft, room) {
			return s
		}
	}
	return nil
}
