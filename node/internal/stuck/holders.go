package stuck

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/internal/machine"
)

// division is the memory of a full cluster, by its prospects.
type division struct {
	moving int64 // that workers are freeing
	timed  int64 // that only time frees: keys and windows that end soon, and the deferred tasks of queues that move
	idle   []Holder
}

func (v *division) add(h Holder, moves bool) {
	if moves {
		v.moving += h.Bytes
	} else if h.Bytes > 0 {
		v.idle = append(v.idle, h)
	}
}

func (d *Detector) divide(o *machine.Occupancy) division {
	v := division{timed: d.freedSoon(o)}

	sagas := map[string]int64{}
	maps.Copy(sagas, o.Runs)
	for name, q := range d.queues {
		if saga, ok := strings.CutPrefix(name, machine.SagaPrefix); ok {
			sagas[saga] += q.Bytes + q.DeadBytes
			continue
		}
		if d.moves(q) {
			v.timed += q.DeferredBytes
			q.Bytes -= q.DeferredBytes
		}
		v.add(Holder{Kind: Queue, Name: name, Bytes: q.Bytes, Cause: d.cause(q)}, d.moves(q))
		v.add(Holder{Kind: DeadTasks, Name: name, Bytes: q.DeadBytes, Expired: q.ExpiredBytes}, d.recent(q.purged))
	}

	rest := dataBytes(o) - o.Keys
	for name, bytes := range sagas {
		q := d.queues[machine.SagaPrefix+name]
		v.add(Holder{Kind: Saga, Name: name, Bytes: bytes, Cause: d.cause(q)}, d.moves(q))
		rest -= o.Runs[name]
	}
	for name, bytes := range o.FinishedRuns {
		v.add(Holder{Kind: FinishedRuns, Name: name, Bytes: bytes}, false)
		rest -= bytes
	}
	for name, bytes := range o.Windows {
		v.add(Holder{Kind: UniqueWindows, Name: name, Bytes: bytes}, false)
		rest -= bytes
	}

	v.add(Holder{Kind: Keys, Bytes: o.Keys, OnceResults: o.OnceResults}, false)
	v.add(Holder{Kind: Other, Bytes: rest, CallResults: min(o.CallResults, rest)}, false)
	return v
}

// moves reports whether a queue makes progress, or may only be waiting for a later stage that does.
func (d *Detector) moves(q queue) bool {
	return d.recent(q.worked) || (d.cause(q) == Unfinished && d.recent(d.clearing))
}

func (d *Detector) cause(q queue) Cause {
	switch {
	case q.Paused:
		return Paused
	case d.recent(q.attempted):
		return Unfinished
	case q.Ready > 0:
		return NotStarted
	}
	return Waiting
}

// dueLater reports whether h is a queue whose tasks only wait, which is no fault.
func (h Holder) dueLater() bool { return h.Kind == Queue && h.Cause == Waiting }

// mayRepeatSubmits reports whether h is a backlog whose attempts are refused, and neither finish nor save a cursor.
func (d *Detector) mayRepeatSubmits(h Holder) bool {
	if h.Cause != Unfinished || h.Bytes < smallBytes {
		return false
	}

	q := d.queues[h.Name]
	if h.Kind == Saga {
		q = d.queues[machine.SagaPrefix+h.Name]
	}
	// A handler may answer a refusal with a snooze of its own, so snoozes count unless the new tasks have another source.
	return d.recent(q.refused) || (d.recent(q.snoozed) && !d.fanOutAdvances())
}

// fanOutAdvances reports whether a queue finishes tasks although some of its attempts are refused or put off.
func (d *Detector) fanOutAdvances() bool {
	for _, q := range d.queues {
		if d.recent(q.finished) && (d.recent(q.refused) || d.recent(q.snoozed)) {
			return true
		}
	}
	return false
}

func backlogBytes(holders []Holder) (n int64) {
	for _, h := range holders {
		if (h.Kind == Queue || h.Kind == Saga) && !h.dueLater() {
			n += h.Bytes
		}
	}
	return n
}

// mainHolders returns the largest holder of each kind and cause that matters, beginning with the largest kind.
func mainHolders(idle []Holder, o *machine.Occupancy) (kinds []Holder) {
	slices.SortFunc(idle, func(a, b Holder) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Kind, b.Kind))
	})
	for _, h := range idle {
		if i := slices.IndexFunc(kinds, func(k Holder) bool { return k.Kind == h.Kind && k.Cause == h.Cause }); i >= 0 {
			kinds[i].More++
			kinds[i].MoreBytes += h.Bytes
		} else {
			kinds = append(kinds, h)
		}
	}
	slices.SortStableFunc(kinds, func(a, b Holder) int { return cmp.Compare(b.total(), a.total()) })

	// A smaller kind matters if freeing it would go far to make room, or if it may be a stage of work that is refused.
	refused := slices.ContainsFunc(kinds, func(h Holder) bool { return h.Cause == Unfinished })
	var named []Holder
	for i, h := range kinds {
		large := h.total() >= max(o.Excess/2, o.Limit/notableShare)
		mayBlock := refused && h.Cause != "" && h.Cause != Waiting && h.Bytes >= smallBytes
		if i == 0 || mayBlock || (large && !h.dueLater()) {
			named = append(named, h)
		}
	}
	return named
}
