package machine

import (
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// From version.Erasure on, deleted data leaves the replicas in rounds. A round drops the history up to the
// round before it. Each replica then saves a snapshot, and drops its log up to that earlier round too.
//
//	round 1      a key is deleted      round 2                  round 3
//	                                   it is still in history   its events, entries and snapshots go
//
// So watchers and followers may lag by one interval, and deleted data stays for at most two. The interval is
// a little less than half of Bounds.ErasureSeconds, which leaves an eighth of that for the work on the files.
//
// A round sets no alarm, because an idle leader would then write an entry every second. It runs with the first
// entry after its time, and the leader sees to it that there is one. From version.QuietWatches on, a round that
// has many events to drop is a backlog, and ends with a later entry.

// leastRoundGap is the cluster time that must pass between two rounds, unless the interval is short. Real
// time leaps when a wall clock does, and that must not drop what watchers and followers are about to read.
const leastRoundGap = 600 * second

// erasure is the state of the rounds. It has durations and no times, because a restore replaces real time.
type erasure struct {
	waited   uint64 // real time since the last round began
	ran      uint64 // cluster time since then
	underWay bool   // that round has more events to drop

	rev             command.Rev // at the last round that has ended
	index, previous uint64      // of the entries that ended the last two rounds; 0 for none
}

// Fields codes the rounds for a snapshot.
func (e *erasure) Fields(k *codec.Coder) {
	k.Uint64(&e.waited)
	k.Uint64(&e.ran)
	k.Uint64((*uint64)(&e.rev))
	k.Uint64(&e.index)
	k.Uint64(&e.previous)
	if k.Has(version.QuietWatches) {
		k.Bool(&e.underWay)
	}
}

// Erasure says what a replica has to remove from its files.
type Erasure struct {
	Limit time.Duration // Bounds.ErasureSeconds; 0 before version.Erasure

	Snapshot uint64 // snapshots below this index must go; 0 before the first round
	Log      uint64 // entries up to this index must go

	Age  time.Duration // cluster time since the last round
	Wall int64         // of the last entry
}

// Interval returns the real time between two rounds.
func (e Erasure) Interval() time.Duration { return e.Limit / 16 * 7 }

// Erasure returns what the last round demands.
func (m *Machine) Erasure() Erasure {
	if m.ClusterVersion < version.Erasure {
		return Erasure{}
	}
	seconds := min(max(m.limit.ErasureSeconds, command.LeastErasureSeconds), command.MostErasureSeconds)
	return Erasure{
		Limit: time.Duration(seconds) * time.Second, Snapshot: m.erasure.index, Log: m.erasure.previous,
		Age: time.Duration(m.erasure.ran), Wall: m.wall,
	}
}

// eraseIfDue counts the time since the last entry, and begins or continues a round. It precedes the commands of
// an entry. outage is the real time that passed while the cluster clock stood still.
func (m *Machine) eraseIfDue(a *apply, outage uint64) {
	if m.ClusterVersion < version.Erasure {
		return
	}
	e, passed := &m.erasure, a.Clock-m.clock
	e.ran = table.Later(e.ran, passed)
	e.waited = table.Later(e.waited, table.Later(passed, outage))
	interval := uint64(m.Erasure().Interval())
	if !e.underWay && e.waited >= interval && e.ran >= min(interval/2, leastRoundGap) {
		// Everything so far happened before the outage, so that counts toward the next round.
		e.waited, e.ran, e.underWay = outage, 0, true
	}
	if !e.underWay {
		return
	}

	if finished := m.history.erase(a, e.rev, &m.keys); finished {
		m.onceKeys.DropExpired(&a.Step)
		e.rev, e.index, e.previous, e.underWay = m.LastRev, a.Index, e.index, false
	}
}

// erase drops the events up to rev, and then the names of deleted keys from their summary. The events go into that
// summary, so that the cursors of quiet prefixes stay valid. That takes time, so one call drops at most as many as a
// history of the default size has.
func (h *history) erase(a *apply, rev command.Rev, live *keys) (finished bool) {
	most := defaultBounds.Events
	if a.ClusterVersion < version.QuietWatches {
		if n := h.countUpTo(rev); n > most {
			h.skipSummary(a, n)
		}
		most = h.countUpTo(rev)
	}

	n := h.countUpTo(rev)
	for range min(n, most) {
		h.forgetOldest()
	}
	if n > most {
		return false
	}

	h.trimmed.keys.Blur(rev, live.hasPrefix)
	return true
}

// hasPrefix reports whether any key begins with prefix.
func (t *keys) hasPrefix(prefix string) bool {
	for r := range t.byName.From(0, prefix) {
		return strings.HasPrefix(r.Key, prefix)
	}
	return false
}
