package tasktable

import (
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/machine/internal/uniquekeys"
)

// corrections applies table.Corrections to tasks.
type corrections struct{ table.Corrections }

// times returns until when an unfinished task is delayed, and its deadline. 0 is none.
func (all corrections) times(x *task) (at, deadline uint64) {
	if x.more == nil {
		return 0, 0
	}
	at, deadline = x.more.at, x.more.deadline
	for _, c := range all.Owed(x.id, x.more.corrected) {
		if x.claim == 0 && x.place != command.StateReady && at > c.Now { // otherwise at is not from the submit
			at = table.Later(at, c.By)
		}
		if deadline != 0 {
			deadline = table.Later(deadline, c.By)
		}
	}
	return at, deadline
}

// until returns when the window of a unique key ends, or 0 if it has none.
func (all corrections) until(u *uniquekeys.Key) uint64 { return all.Delay(u.Until, u.ID, u.Corrected) }

// correctTask stores the corrected times of an unfinished task. It reports false if none were owed.
func (t *Table) correctTask(x *task) bool {
	if len(t.corrections.Owed(x.id, x.more.corrected)) == 0 {
		return false
	}
	x.changing()
	x.more.at, x.more.deadline = t.corrections.times(x)
	x.more.corrected = t.corrections.Count()
	t.setAlarm(x)
	return true
}

// correctWindow is correctTask for a unique key that has a window.
func (t *Table) correctWindow(keys *uniquekeys.Keys, key string, id command.TaskID) bool {
	if len(t.corrections.Owed(id, 0)) == 0 { // the usual case, which needs no look-up
		return false
	}

	u, _ := keys.Get(key)
	if len(t.corrections.Owed(u.ID, u.Corrected)) == 0 {
		return false
	}
	keys.MoveWindow(u, t.corrections.until(&u), t.corrections.Count())
	return true
}

// CorrectClock gives the tasks up to last the ns back that a jump of the wall clock took from them.
// now is the real time at which the clock was set right.
func (t *Table) CorrectClock(last command.TaskID, by, now uint64) {
	t.corrections.Add(table.Correction{Last: last, By: by, Now: now})
}

// CorrectionFields codes the clock corrections.
func (t *Table) CorrectionFields(k *codec.Coder) { t.corrections.Fields(k) }
