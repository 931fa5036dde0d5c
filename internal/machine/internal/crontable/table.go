// Package crontable keeps the schedules of all queues: their definitions, their progress and their last runs. Package
// tasktable carries out their commands, because those submit tasks.
//
// A schedule is registered or stored. The nodes that run a registered one send its ticks with their payloads. A stored
// one has its task here, and the leader sends its ticks. Each tick is taken once: the highest one that was is kept for
// as long as the schedule exists, whatever the retention of tasks (protocol 27).
package crontable

import (
	"fmt"
	"maps"
	"slices"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// RecordMemory is the heap that a schedule takes, without what only a stored one has.
const RecordMemory = 512

// Table has what concerns the schedules of all queues. The zero value is empty.
type Table struct {
	count       uint64
	storedBytes uint64 // see StoredMemory
	stamp       uint64 // see Stamp

	// The stored schedules that are not paused.
	due    timeHeap // by when the leader is to look at them
	latest timeHeap // by the time that they have reached, negated
}

// Len returns the number of schedules.
func (t *Table) Len() uint64 { return t.count }

// Memory estimates the heap of all schedules.
func (t *Table) Memory() uint64 { return t.count*RecordMemory + t.storedBytes }

// Stamp returns the highest stamp of the registered schedules, so that one read tells a node whether any has
// changed. No rule depends on it, and it may be lower on a replica that started from a snapshot.
func (t *Table) Stamp() uint64 { return t.stamp }

func (t *Table) noteStamp(e *Schedule) {
	if e.stored == nil {
		t.stamp = max(t.stamp, e.Stamp())
	}
}

// Queue has the schedules of one queue.
type Queue struct {
	table  *Table
	name   string
	byName map[string]*Schedule
	saved  table.MapBarrier

	// Derived from byName.
	registered map[string]*Schedule
	stored     sorted
	byKey      map[string]sorted            // the stored schedules, by the fair key of their task
	byNext     timeHeap                     // the stored schedules that are not paused, by their next tick
	runs       map[command.TaskID]*Schedule // by the tasks of their open runs
}

// NewQueue returns a queue without schedules, which must not be copied once it has any.
func (t *Table) NewQueue(name string) Queue { return Queue{table: t, name: name} }

// Len returns the number of schedules.
func (q *Queue) Len() uint64 { return uint64(len(q.byName)) }

// Get returns a schedule, or nil.
func (q *Queue) Get(name string) *Schedule { return q.byName[name] }

// Schedule is a registered or a stored schedule. Call Changing before a change to it.
type Schedule struct {
	Text string // its description
	Last int64  // no tick up to this time is taken any more; Unix ns, by the leader's wall clock
	command.CronRecord

	runs   []command.TickRun // the oldest first; from cluster version 7 on
	stored *stored           // nil if it is registered

	queue *Queue
	name  string
}

// Changing is the write barrier of a schedule.
func (e *Schedule) Changing() { e.queue.saved.BeforeWrite(e.name) }

// Answer returns the schedule as a node that runs it needs it.
func (e *Schedule) Answer(wall int64) *command.CronAnswer {
	return &command.CronAnswer{Last: e.Last, Now: wall, CronRecord: e.CronRecord}
}

// Register creates or changes a registered schedule. What was due before anybody asked for it is not missed.
func (q *Queue) Register(a *table.Step, s *table.Session, c *command.Cron) *Schedule {
	e := q.define(a, c)
	if a.ClusterVersion >= version.Second {
		e.addRunner(s)
		e.Next = c.Next
	}
	if e.Progress.Expected.Local == 0 { // the sender has not seen it, and may have passed it already
		e.Expect(c.Following)
	}
	q.add(e)
	return e
}

// define puts a definition in force, and returns its schedule for the caller to add.
func (q *Queue) define(a *table.Step, c *command.Cron) *Schedule {
	q.saved.BeforeWrite(c.Name)
	e := q.byName[c.Name]
	created := e == nil
	if created {
		e = &Schedule{Text: c.Schedule, Last: a.Wall, name: c.Name}
		if a.ClusterVersion >= version.Third {
			e.Ticked = command.NeverTicked
		}
	} else {
		q.takeOut(e)
		e.stored = nil
	}

	if a.ClusterVersion < version.Second {
		e.Text = c.Schedule
		return e
	}
	e.register(a, c)
	if created {
		e.Born, e.Since = e.Rev, a.Wall
	}
	return e
}

// add files a schedule whose name is free.
func (q *Queue) add(e *Schedule) {
	if q.byName == nil {
		q.byName, q.registered, q.byKey = map[string]*Schedule{}, map[string]*Schedule{}, map[string]sorted{}
	}
	e.queue = q
	q.byName[e.name] = e
	q.table.count++
	q.table.noteStamp(e)
	q.indexRuns(e)
	if e.stored == nil {
		q.registered[e.name] = e
	} else {
		q.indexStored(e)
	}
}

// takeOut undoes add.
func (q *Queue) takeOut(e *Schedule) {
	e.Changing()
	delete(q.byName, e.name)
	delete(q.registered, e.name)
	q.table.count--
	q.unindexRuns(e.runs)
	if e.stored != nil {
		q.unindexStored(e)
	}
}

// Remove removes a schedule with its runs.
func (e *Schedule) Remove() { e.queue.takeOut(e) }

// Clear removes all schedules.
func (q *Queue) Clear() {
	for len(q.stored) > 0 {
		q.stored[len(q.stored)-1].Remove() // the last one, so that no other moves
	}
	for _, e := range q.registered {
		e.Remove()
	}
}

// Inherit merges the schedules of the present state into q, which is from a backup. It leaves present as it is,
// because a snapshot of that may be under way.
func (q *Queue) Inherit(present *Queue) {
	merged := make(map[string]*Schedule, len(q.byName))
	maps.Copy(merged, q.byName)
	q.Clear()
	for name, theirs := range present.byName {
		e := new(*theirs)
		e.Runners, e.runs = slices.Clone(e.Runners), nil // the backup has none of the runs' tasks
		if s := e.stored; s != nil {
			e.stored = &stored{CronTemplate: s.CronTemplate, checked: s.checked}
		}
		if old := merged[name]; old != nil {
			e = e.restored(old)
		}
		merged[name] = e
	}
	for _, name := range table.SortedKeys(merged) {
		q.add(merged[name])
	}
}

// NoteRestore adds a row to the runs of each schedule, because those since the backup are lost. The leader looks at
// each stored schedule again, because its last tick may now be an earlier one.
func (q *Queue) NoteRestore(wall int64) {
	for _, e := range q.byName { // in any order: no schedule depends on another
		e.Changing()
		e.AddRun(command.TickRun{Tick: wall})
		if e.stored != nil {
			e.Next = wall
			e.Checked(wall, false)
		}
	}
}

// Fields codes the schedules of the queue.
func (q *Queue) Fields(k *codec.Coder) {
	if !k.Reading {
		table.WriteMap(k, &q.saved, q.byName, func(k *codec.Coder, _ string, e *Schedule) any { e.Fields(k); return nil })
		return
	}
	for n := k.Count(0); n > 0 && k.Err == nil; n-- {
		e := &Schedule{}
		if e.Fields(k); q.byName[e.name] != nil {
			k.Fail("schedule twice")
			return
		}
		q.add(e)
	}
}

// Fields codes the schedule with its name.
func (e *Schedule) Fields(k *codec.Coder) {
	k.String(&e.name)
	k.String(&e.Text)
	k.Int64(&e.Last)
	if k.Has(version.Second) {
		e.CronRecord.Fields(k)
	}
	if k.Has(version.Seventh) {
		codec.List(k, &e.runs)
	}
	if k.Has(version.StoredSchedules) && codec.Optional(k, &e.stored) {
		e.stored.Fields(k)
	}
}

// Check verifies what is derived from the schedules of the queue.
func (q *Queue) Check() error {
	if len(q.registered)+len(q.stored) != len(q.byName) {
		return fmt.Errorf("schedules: %q has %d, of which %d are registered and %d stored", q.name, len(q.byName), len(q.registered), len(q.stored))
	}
	for _, e := range q.stored {
		s := e.stored
		if s.due.queued != e.active() || (s.due.queued && (s.due.at != e.dueAt() || s.next.at != e.Next)) {
			return fmt.Errorf("schedules: %q of %q does not wait for its next tick", e.name, q.name)
		}
	}
	return nil
}
