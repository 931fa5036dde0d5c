package crontable

import (
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

const (
	second = 1_000_000_000

	// A refused schedule waits for half the time since its first refusal in a row, within these limits.
	minBackoff = second
	maxBackoff = 30 * second

	// storedMemory is the heap of the struct stored and of its places in the indexes.
	storedMemory = 640
)

// stored is what only a stored schedule has. Its Next is the earliest tick that the leader has not dealt with, or
// the time of a change after which the leader has to compute that.
type stored struct {
	command.CronTemplate
	checked int64 // the wall time of the last change or attempt to tick
	refused int64 // the wall time since which every attempt has made no task; 0 if the last one made one

	due, latest, next slot
}

func (s *stored) Fields(k *codec.Coder) {
	s.CronTemplate.Fields(k)
	if k.Reading {
		s.Task.Payload = codec.Keep(k, s.Task.Payload)
	}
	k.Int64(&s.checked)
	k.Int64(&s.refused)
}

// StoredMemory estimates the heap that a stored schedule takes beyond RecordMemory.
func StoredMemory(name, text string, task *command.TaskSpec) uint64 {
	n := len(name) + len(text) + len(task.Payload) + len(task.Unique) + len(task.OrderKey) + len(task.FairKey)
	for _, label := range task.Needs {
		n += 16 + len(label)
	}
	return storedMemory + table.Allocated(uint64(n))
}

// Memory estimates the heap of the schedule.
func (e *Schedule) Memory() uint64 {
	if e.stored == nil {
		return RecordMemory
	}
	return RecordMemory + StoredMemory(e.name, e.Text, &e.stored.Task)
}

// Template returns what the ticks of a stored schedule become. It is nil for a registered schedule, and if e is nil.
func (e *Schedule) Template() *command.CronTemplate {
	if e == nil || e.stored == nil {
		return nil
	}
	return &e.stored.CronTemplate
}

// Put creates or replaces a stored schedule.
func (q *Queue) Put(a *table.Step, c *command.PutCron) {
	// The leader finds the next tick again, from the last one. A schedule that is overdue stays so.
	next := a.Wall
	if old := q.byName[c.Name]; old.Template() != nil && old.active() && old.sameTiming(c.Schedule, c.Timing) {
		next = min(next, old.Next)
	}

	e := q.define(a, &command.Cron{Name: c.Name, Schedule: c.Schedule, Timing: c.Timing})
	e.Runners, e.stored = nil, &stored{CronTemplate: c.CronTemplate, checked: a.Wall}
	e.stored.Task.Payload = table.Clone(c.Task.Payload)
	e.Next = next
	q.add(e)
}

func (q *Queue) indexStored(e *Schedule) {
	q.stored = q.stored.with(e)
	if key := e.stored.Task.FairKey; key != "" {
		q.byKey[key] = q.byKey[key].with(e)
	}
	q.table.storedBytes += e.Memory() - RecordMemory
	e.arm(e.active())
}

func (q *Queue) unindexStored(e *Schedule) {
	q.stored = q.stored.without(e)
	if key := e.stored.Task.FairKey; len(q.byKey[key]) > 1 {
		q.byKey[key] = q.byKey[key].without(e)
	} else {
		delete(q.byKey, key)
	}
	q.table.storedBytes -= e.Memory() - RecordMemory
	e.arm(false)
}

// RemoveKey removes up to most stored schedules whose task has a fair key, and reports whether any are left.
func (q *Queue) RemoveKey(key string, most int) (left bool) {
	for ; most > 0 && len(q.byKey[key]) > 0; most-- {
		q.byKey[key][len(q.byKey[key])-1].Remove()
	}
	return len(q.byKey[key]) > 0
}

func (e *Schedule) active() bool { return !e.Paused && e.Next != 0 }

// dueAt returns when the leader is to look at a stored schedule.
func (e *Schedule) dueAt() int64 {
	s := e.stored
	if s.refused == 0 {
		return e.Next
	}
	return table.AddWall(s.checked, uint64(min(max(table.SubWall(s.checked, s.refused)/2, minBackoff), maxBackoff)))
}

// reached returns the latest wall time that has left a trace in a stored schedule.
func (e *Schedule) reached() int64 { return max(e.Last, e.Since, e.stored.checked) }

// arm brings the places of a stored schedule in the heaps up to date, or takes it out of them.
func (e *Schedule) arm(active bool) {
	q, s := e.queue, e.stored
	if !active {
		q.table.due.remove(&s.due)
		q.table.latest.remove(&s.latest)
		q.byNext.remove(&s.next)
		return
	}
	q.table.due.set(&s.due, e, e.dueAt())
	q.table.latest.set(&s.latest, e, table.SubWall(0, e.reached()))
	q.byNext.set(&s.next, e, e.Next)
}

// Checked ends every change to the progress or the pause of a stored schedule. A refused one backs off.
func (e *Schedule) Checked(wall int64, refused bool) {
	s := e.stored
	s.checked = wall
	if !refused {
		s.refused = 0
	} else if s.refused == 0 {
		s.refused = max(wall, 1)
	}
	e.arm(e.active())
}

// Ahead reports whether a stored schedule is so far ahead of the wall clock that it may be rewound.
func (e *Schedule) Ahead(wall int64) bool {
	return table.SubWall(e.reached(), wall) > command.CronRewindAfter
}

// NextDue returns the earliest wall time at which the leader is to look at a stored schedule.
func (t *Table) NextDue() (wall int64, some bool) {
	if len(t.due.slots) == 0 {
		return 0, false
	}
	return t.due.slots[0].at, true
}

// Due returns the stored schedules that the leader is to look at, those that have waited longest first.
func (t *Table) Due(wall int64, most int) []command.DueCron { return describe(t.due.first(wall, most)) }

// Ahead returns stored schedules for which [Schedule.Ahead] holds.
func (t *Table) Ahead(wall int64, most int) []command.DueCron {
	return describe(t.latest.first(table.SubWall(0, table.AddWall(wall, command.CronRewindAfter+1)), most))
}

func describe(schedules []*Schedule) (all []command.DueCron) {
	for _, e := range schedules {
		all = append(all, command.DueCron{
			Queue: e.queue.name, Name: e.name, Schedule: e.Text, Previous: e.Previous,
			Stamp: e.Stamp(), Last: e.Last, Since: e.Since, Rewound: e.Rewound, Progress: e.Progress,
			CatchUp: e.stored.CatchUp, Expire: e.stored.Expire, PayloadBytes: len(e.stored.Task.Payload),
		})
	}
	return all
}
