package command

import "github.com/clatter-go/clatter/internal/codec"

// TickRun is a row in the history of a schedule: a tick that made a task, consecutive ticks that made none, or,
// without a Task, a restore.
type TickRun struct {
	Tick    int64 // Unix ns
	Task    TaskID
	Skipped uint64    // the ticks up to Tick that made no task, because Task held their key
	State   TaskState // that of Task; the table stores it only once the task is forgotten
}

// Fields codes the row.
func (m *TickRun) Fields(k *codec.Coder) {
	k.Int64(&m.Tick)
	k.Uint64((*uint64)(&m.Task))
	k.Uint64(&m.Skipped)
	k.Uint8((*uint8)(&m.State))
}

// Outcome returns "restored", "skipped", or the state of the task.
func (m *TickRun) Outcome() string {
	switch {
	case m.Task == 0:
		return "restored"
	case m.Skipped > 0:
		return "skipped"
	case m.State < NumStates:
		return m.State.Name()
	}
	return ""
}

// CronRuns is the last runs of a schedule, the oldest first.
type CronRuns struct{ Runs []TickRun }

// Fields codes the runs.
func (m *CronRuns) Fields(k *codec.Coder) { codec.List(k, &m.Runs) }
