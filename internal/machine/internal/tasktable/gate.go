package tasktable

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// A gate is a key that holds back tasks of the transaction that wrote it. The tasks are admitted with
// that transaction, so no limit can refuse them when the gate opens. A dead task keeps its gate for a redrive.

// gate returns the key that x waits for, or "".
func (x *task) gate() string {
	if x.more == nil || x.more.ties == nil || x.more.ties.gate == nil {
		return ""
	}
	return *x.more.ties.gate
}

// setGate changes the gate of a task, but not its place.
func (t *Table) setGate(x *task, key string) {
	old := x.gate()
	if old == key {
		return
	}
	delete(t.gates[old], x.id)
	if len(t.gates[old]) == 0 {
		delete(t.gates, old)
	}
	x.tie().gate = nil
	if key == "" {
		return
	}
	x.more.ties.gate = new(key)
	if t.gates == nil {
		t.gates = map[string]map[command.TaskID]*task{}
	}
	if t.gates[key] == nil {
		t.gates[key] = map[command.TaskID]*task{}
	}
	t.gates[key][x.id] = x
}

// Gate makes the gated tasks of a submit wait for OpenGate. It follows Enqueue in the same command,
// before anything is assigned. The earlier task behind a duplicate is left alone.
func (t *Table) Gate(a *table.Step, key string, c *command.Submit, answer *command.SubmitAnswer) {
	duplicates := answer.Duplicates
	for i, id := range answer.IDs {
		if len(duplicates) > 0 && duplicates[0] == uint64(i) {
			duplicates = duplicates[1:]
			continue
		}
		if !c.Tasks[i].Gated {
			continue
		}
		x := t.task(id)
		if x == nil || (x.place >= command.StateRunning && x.place != command.StateDead) {
			continue
		}
		t.setGate(x, key)
		t.recount(x)
		if x.place != command.StateBlocked && x.place != command.StateDead {
			t.enter(a, x, command.StateScheduled)
		}
	}
}

// OpenGate releases the tasks that wait for a key, in the order of their submits.
func (t *Table) OpenGate(a *table.Step, key string) {
	waiting := t.gates[key]
	if waiting == nil {
		return
	}
	for _, id := range table.SortedKeys(waiting) {
		x := waiting[id]
		t.setGate(x, "")
		t.recount(x)
		if x.place == command.StateWaiting && !x.held() {
			t.enter(a, x, command.StateScheduled)
		}
	}
}
