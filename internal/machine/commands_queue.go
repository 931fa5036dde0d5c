package machine

import "github.com/clatter-go/clatter/internal/version"

// Allowance is what a task has of its own. The ledger only hands it on: whoever runs the task keeps
// to it, and to its own settings where that is 0.
type Allowance struct {
	Attempts uint32 // that may fail until the task is dead
	Timeout  uint64 // ns for each
}

func (m *Allowance) fields(k *coder) { k.u32(&m.Attempts); k.u64(&m.Timeout) }

// Pause stops the start of a queue's tasks, or lets it go on. Those that run are not
// touched. It is part of the state, so that a queue stays paused over restarts of all
// nodes.
type Pause struct {
	Queue  string
	Paused bool
}

func (m *Pause) fields(k *coder) { k.str(&m.Queue); k.flag(&m.Paused) }

// TaskFilter names tasks of a queue: those that are all of what it says.
type TaskFilter struct {
	States   uint64 // see TaskStates
	OrderKey string // "" is all
	Older    uint64 // ns since the submit by the leader's wall clock, at least
	IDs      []TaskID
}

func (m *TaskFilter) fields(k *coder) {
	k.u64(&m.States)
	k.str(&m.OrderKey)
	k.u64(&m.Older)
	u64s(k, &m.IDs)
}

// Sweep puts dead tasks back in line, or forgets tasks that no worker has. A command does
// a part of them, because all replicas stand still for that long: the answer's Body is a
// SweepAnswer.
type Sweep struct {
	Queue  string
	Purge  bool
	Filter TaskFilter
	Limit  uint64 // 0 is all
	From   TaskID // the first one to look at
}

func (m *Sweep) fields(k *coder) {
	k.str(&m.Queue)
	k.flag(&m.Purge)
	m.Filter.fields(k)
	k.u64(&m.Limit)
	k.u64((*uint64)(&m.From))
}

// SweepAnswer says how many tasks were swept, and from which one to go on; 0 is the end.
type SweepAnswer struct {
	Done uint64
	Next TaskID

	// From version 2 on.
	Skipped uint64 // dead tasks that were not redriven because of a unique key
	NoQueue bool   // there is no such queue
}

func (m *SweepAnswer) fields(k *coder) {
	k.u64(&m.Done)
	k.u64((*uint64)(&m.Next))
	if k.has(version.Second) {
		k.u64(&m.Skipped)
		k.flag(&m.NoQueue)
	}
}

// Cron makes tasks of the ticks of a schedule, each tick once, whoever asks. Where there is no
// room for all, the first of them are taken, up to Last of the answer. With New and no
// ticks it registers the schedule; else it is NotFound unless that has been done. The answer's
// Body is a CronAnswer, also that of Conflict: a tick is not after the last one taken, or is
// still to come by the leader's clock, or the sender has not seen the latest registration.
type Cron struct {
	Queue    string
	Name     string
	Schedule string // for people
	Ticks    []uint64
	Tasks    []TaskSpec // one for each tick
	Remove   bool
	New      bool
	CronRequest
}

func (m *Cron) fields(k *coder) {
	k.str(&m.Queue)
	k.str(&m.Name)
	k.str(&m.Schedule)
	u64s(k, &m.Ticks)
	list(k, &m.Tasks)
	k.flag(&m.Remove)
	k.flag(&m.New)
	if k.has(version.Second) {
		m.CronRequest.fields(k)
	}
}

// CronAnswer tells who runs a schedule what it needs to find the next tick, whatever its own
// clock shows.
type CronAnswer struct {
	Last int64 // the last tick taken, or when the schedule was registered; Unix ns as all here
	Now  int64 // the leader's wall clock
	IDs  []TaskID
	CronRecord
}

func (m *CronAnswer) fields(k *coder) {
	k.i64(&m.Last)
	k.i64(&m.Now)
	u64s(k, &m.IDs)
	if k.has(version.Second) {
		m.CronRecord.fields(k)
	}
}
