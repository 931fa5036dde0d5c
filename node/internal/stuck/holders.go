package stuck

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/internal/machine"
)

// divide returns the holders that have not moved recently, and the memory of those that have.
func (d *Detector) divide(o *machine.Occupancy) (idle []Holder, moving int64) {
	add := func(h Holder, moves bool) {
		if moves {
			moving += h.Bytes
		} else if h.Bytes > 0 {
			idle = append(idle, h)
		}
	}

	sagas := map[string]int64{}
	maps.Copy(sagas, o.Runs)
	for name, q := range d.queues {
		if saga, ok := strings.CutPrefix(name, machine.SagaPrefix); ok {
			sagas[saga] += q.Bytes + q.DeadBytes
			continue
		}
		add(Holder{Kind: Queue, Name: name, Bytes: q.Bytes, Cause: d.cause(q)}, d.recent(q.worked))
		add(Holder{Kind: DeadTasks, Name: name, Bytes: q.DeadBytes}, d.recent(q.purged))
	}

	rest := dataBytes(o) - o.Keys
	for name, bytes := range sagas {
		q := d.queues[machine.SagaPrefix+name]
		add(Holder{Kind: Saga, Name: name, Bytes: bytes, Cause: d.cause(q)}, d.recent(q.worked))
		rest -= o.Runs[name]
	}
	for name, bytes := range o.FinishedRuns {
		add(Holder{Kind: FinishedRuns, Name: name, Bytes: bytes}, false)
		rest -= bytes
	}

	add(Holder{Kind: Keys, Bytes: o.Keys}, false)
	add(Holder{Kind: Other, Bytes: rest}, false)
	return idle, moving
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

func backlogBytes(holders []Holder) (n int64) {
	for _, h := range holders {
		if h.Kind == Queue || h.Kind == Saga {
			n += h.Bytes
		}
	}
	return n
}

// mainHolders returns the largest holder of each kind that matters, beginning with the largest kind.
func mainHolders(idle []Holder, o *machine.Occupancy) (kinds []Holder) {
	slices.SortFunc(idle, func(a, b Holder) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Kind, b.Kind))
	})
	for _, h := range idle {
		if i := slices.IndexFunc(kinds, func(k Holder) bool { return k.Kind == h.Kind }); i >= 0 {
			kinds[i].More++
			kinds[i].MoreBytes += h.Bytes
		} else {
			kinds = append(kinds, h)
		}
	}
	slices.SortStableFunc(kinds, func(a, b Holder) int { return cmp.Compare(b.total(), a.total()) })

	// A smaller kind matters if freeing it would go far to make room. Tasks that are due later are no fault.
	var named []Holder
	for i, h := range kinds {
		dueLater := h.Kind == Queue && h.Cause == Waiting
		if i == 0 || (!dueLater && h.total() >= max(o.Excess/2, o.Limit/notableShare)) {
			named = append(named, h)
		}
	}
	return named
}
