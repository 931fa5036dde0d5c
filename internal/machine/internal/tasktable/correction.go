package tasktable

import (
	"math"
	"sort"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// When a wall clock that jumped forward is set right, the start times, deadlines and unique windows
// from before the jump get their time back. Visiting them all would pause the cluster, so the stored
// times stay as they are and every reader adds the corrections. An alarm that is set for a stored time
// can only ring too early, and is then set again.

// correction is the time that one jump took from the tasks up to last.
type correction struct {
	last command.TaskID
	by   uint64 // ns
	now  uint64 // real time at which the clock was set right
}

func (c *correction) Fields(k *codec.Coder) {
	k.Uint64((*uint64)(&c.last))
	k.Uint64(&c.by)
	k.Uint64(&c.now)
}

// corrections are in the order in which they were made, which is also that of their tasks.
type corrections []correction

// corrected is how many corrections the stored times of a record include.
type corrected uint16

func (n *corrected) Fields(k *codec.Coder) {
	v := uint64(*n)
	k.Uint64(&v)
	if v > math.MaxUint16 {
		k.Fail("number of clock corrections")
	}
	if k.Reading {
		*n = corrected(v)
	}
}

// add ignores a correction that a record could not count. Its tasks keep their earlier times.
func (all *corrections) add(c correction) {
	if len(*all) < math.MaxUint16 {
		*all = append(*all, c)
	}
}

// owed returns the corrections that the stored times of a task, or of its unique key, lack.
func (all corrections) owed(id command.TaskID, have corrected) corrections {
	rest := all[min(int(have), len(all)):]
	return rest[sort.Search(len(rest), func(i int) bool { return rest[i].last >= id }):]
}

func (all *corrections) Fields(k *codec.Coder) {
	codec.List(k, (*[]correction)(all))
	if len(*all) > math.MaxUint16 {
		k.Fail("number of clock corrections")
	}
}

// times returns until when an unfinished task is delayed, and its deadline. 0 is none.
func (all corrections) times(x *task) (at, deadline uint64) {
	if x.more == nil {
		return 0, 0
	}
	at, deadline = x.more.at, x.more.deadline
	for _, c := range all.owed(x.id, x.more.corrected) {
		if x.claim == 0 && x.place != command.StateReady && at > c.now { // otherwise at is not from the submit
			at = table.Later(at, c.by)
		}
		if deadline != 0 {
			deadline = table.Later(deadline, c.by)
		}
	}
	return at, deadline
}

// until returns when the window of a unique key ends, or 0 if it has none.
func (all corrections) until(u *unique) uint64 {
	until := u.until
	if until != 0 {
		for _, c := range all.owed(u.id, u.corrected) {
			until = table.Later(until, c.by)
		}
	}
	return until
}

// correctTask stores the corrected times of an unfinished task. It reports false if none were owed.
func (t *Table) correctTask(x *task) bool {
	if len(t.corrections.owed(x.id, x.more.corrected)) == 0 {
		return false
	}
	x.changing()
	x.more.at, x.more.deadline = t.corrections.times(x)
	x.more.corrected = t.corrections.count()
	t.setAlarm(x)
	return true
}

// correctWindow is correctTask for a unique key that has a window.
func (t *Table) correctWindow(u *unique) bool {
	if len(t.corrections.owed(u.id, u.corrected)) == 0 {
		return false
	}
	u.queue.savedUniques.BeforeWrite(u.key)
	t.closeWindow(u)
	u.until, u.corrected = t.corrections.until(u), t.corrections.count()
	t.openWindow(u)
	return true
}

func (all corrections) count() corrected { return corrected(min(len(all), math.MaxUint16)) }

// CorrectClock gives the tasks up to last the ns back that a jump of the wall clock took from them.
// now is the real time at which the clock was set right.
func (t *Table) CorrectClock(last command.TaskID, by, now uint64) {
	t.corrections.add(correction{last: last, by: by, now: now})
}

// CorrectionFields codes the clock corrections.
func (t *Table) CorrectionFields(k *codec.Coder) { t.corrections.Fields(k) }
