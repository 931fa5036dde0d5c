package outbox

import (
	"hash/maphash"
	"maps"
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/workqueue/internal/stored"
)

// lanes holds back the rows of a queue's full fair keys, so that the rows of other keys can pass them. It does no I/O.
//
// A row is held if an earlier row with its fair key, order key or unique key is. Rows without a fair key count as
// one key. Only IDs are kept, and a held row may have been relayed by another node since.
type lanes struct {
	byKey map[string]*lane
	held  map[int64]struct{} // the IDs in all lanes
	last  map[tie]place      // the last held row that has each tie
	seed  maphash.Seed
}

// lane is the held rows of one fair key, in the order in which they are to be relayed.
type lane struct {
	ids      []int64
	released int               // rows that have left it
	follows  map[int64][]place // by ID: the rows of other lanes that must be relayed first

	until time.Time // of the next attempt
	retry wait.Backoff
	limit int // rows in that attempt
}

// tie is the hash of an order key or a unique key. A collision only makes a row wait.
type tie uint64

// place is the position of a row among all that its lane has ever had.
type place struct {
	lane  *lane
	index int
}

func (p place) held() bool { return p.index >= p.lane.released }

func newLanes() *lanes {
	return &lanes{byKey: map[string]*lane{}, held: map[int64]struct{}{}, last: map[tie]place{}, seed: maphash.MakeSeed()}
}

// keysOf returns the fair key and the ties of a row. If it cannot be decoded, it has no order to keep.
func (s *lanes) keysOf(r *row) (key string, ties []tie, ok bool) {
	t, err := stored.Decode(r.task)
	if err != nil {
		return "", nil, false
	}

	for kind, name := range []string{t.Spec.OrderKey, t.Spec.Unique} {
		if name != "" {
			ties = append(ties, tie(maphash.String(s.seed, name))+tie(kind))
		}
	}
	return t.Spec.FairKey, ties, true
}

// open returns the lane of a fair key, which it may create.
func (s *lanes) open(key string) *lane {
	l := s.byKey[key]
	if l == nil {
		l = &lane{retry: wait.Backoff{First: rivalPause}, limit: 1}
		s.byKey[key] = l
	}
	return l
}

// refuse holds the rows of a fair key from the one that the cluster has refused.
func (s *lanes) refuse(r *row) {
	if key, _, ok := s.keysOf(r); ok {
		s.backOff(s.open(key))
	}
}

// backOff delays the next attempt of a lane. However many keys stay full, they cost one command per rivalPause.
func (s *lanes) backOff(l *lane) {
	l.retry.Max = max(longestPause, time.Duration(len(s.byKey))*rivalPause)
	l.until, l.limit = time.Now().Add(l.retry.Next()), 1
}

// split divides new rows into those that may be relayed now and those that must be held. It changes nothing.
func (s *lanes) split(rows []row) (free, held []row) {
	heldKeys, heldTies := map[string]bool{}, map[tie]bool{}
	isHeld := func(t tie) bool {
		p, known := s.last[t]
		return heldTies[t] || (known && p.held())
	}

	for _, r := range rows {
		key, ties, ok := s.keysOf(&r)
		if waits := s.byKey[key] != nil || heldKeys[key] || slices.ContainsFunc(ties, isHeld); !ok || !waits {
			free = append(free, r)
			continue
		}

		held, heldKeys[key] = append(held, r), true
		for _, t := range ties {
			heldTies[t] = true
		}
	}
	return free, held
}

// add appends a row to its lane.
func (s *lanes) add(r *row) {
	key, ties, _ := s.keysOf(r)
	l := s.open(key)
	for _, t := range ties {
		if p, known := s.last[t]; known && p.lane != l && p.held() {
			if l.follows == nil {
				l.follows = map[int64][]place{}
			}
			l.follows[r.id] = append(l.follows[r.id], p)
		}
		s.last[t] = place{l, l.released + len(l.ids)}
	}

	l.ids = append(l.ids, r.id)
	s.held[r.id] = struct{}{}
}

func (s *lanes) has(id int64) bool {
	_, held := s.held[id]
	return held
}

// head returns up to limit of the first rows of a lane that wait for no other lane. Their IDs ascend.
func (l *lane) head(limit int) []int64 {
	n := 0
	for n < min(limit, len(l.ids)) {
		committedLate := n > 0 && l.ids[n] < l.ids[n-1]
		if committedLate || slices.ContainsFunc(l.follows[l.ids[n]], place.held) {
			break
		}
		n++
	}
	return l.ids[:n]
}

// release removes the first n rows of a lane, which no longer wait in the table.
func (s *lanes) release(l *lane, n int) {
	for _, id := range l.ids[:n] {
		delete(s.held, id)
		delete(l.follows, id)
	}
	l.ids, l.released = l.ids[n:], l.released+n
}

// next returns the lane whose attempt is due first, or nil.
func (s *lanes) next() (first *lane) {
	for _, l := range s.byKey {
		if (first == nil || l.until.Before(first.until)) && len(l.head(1)) > 0 {
			first = l
		}
	}
	return first
}

// closeEmpty lets the keys without held rows pass again.
func (s *lanes) closeEmpty() {
	maps.DeleteFunc(s.byKey, func(_ string, l *lane) bool { return len(l.ids) == 0 })
}

// forgetReleased frees the ties of the rows that have left. It visits all ties.
func (s *lanes) forgetReleased() {
	maps.DeleteFunc(s.last, func(_ tie, p place) bool { return !p.held() })
}
