package voter

import (
	"math"
	"time"

	"github.com/clatter-go/clatter/consensus/internal/protocol"
)

// stuckAfter is how long a follower may answer heartbeats without taking an entry, and still keep the log from
// being erased. After that it gets a snapshot.
const stuckAfter = time.Minute

// laggingFollowers tells the eraser what followers are still reading. Without that, one whose snapshot takes
// longer than a round would need the next snapshot as soon as it has this one, for ever.
type laggingFollowers struct {
	progress map[uint64]progress // of the active ones, at the leader

	// A snapshot counts as under way a little longer, until the leader knows that it is installed.
	pin   uint64
	pinAt time.Time
}

// progress is up to where a follower has the log, and since when.
type progress struct {
	match uint64
	since time.Time
}

// observe takes note of the leader's view, and of the oldest snapshot that is under way.
func (l *laggingFollowers) observe(view *view, pin uint64, now time.Time) {
	if pin <= l.pin || now.Sub(l.pinAt) > protocol.BulkTimeout {
		l.pin, l.pinAt = pin, now
	}

	before := l.progress
	l.progress = make(map[uint64]progress, len(view.group))
	for id, s := range view.group {
		p, known := before[id]
		if !known || p.match != s.match {
			p = progress{s.match, now}
		}
		if s.active {
			l.progress[id] = p
		}
	}
}

// needed returns the index after which the log must stay. The log begins at first.
func (l *laggingFollowers) needed(first uint64, now time.Time) uint64 {
	least := uint64(math.MaxUint64)
	if l.pin != 0 {
		least = l.pin
	}
	for _, p := range l.progress {
		if p.match+1 >= first && now.Sub(p.since) < stuckAfter {
			least = min(least, p.match)
		}
	}
	return least
}
