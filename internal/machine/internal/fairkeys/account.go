// Package fairkeys keeps what each fair key has in a queue: the counts and lists of its tasks, its limits and its
// pause. Package tasktable reports every move of a task, and decides which task starts.
//
// A key has an [Account] while it has a task in any state, or a throttle. Accounts are derived from the tasks at
// every cluster version, and snapshots store only the throttles. No rule reads either before version 9.
package fairkeys

import (
	"iter"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/machine/internal/taskstore"
)

// The heap that one record takes beside the key, with its places in maps and heaps.
const (
	keysMemory     = 640
	AccountMemory  = 240
	ThrottleMemory = 192 // with an override
)

// Table has what concerns the keys of all queues.
type Table struct {
	Tasks *taskstore.Store // has the links of the accounts' lists

	alarms table.Heap[*Keys] // of the queues in which a key has an alarm
	bytes  uint64            // sum of Keys.bytes
}

// Memory estimates the heap of all keys.
func (t *Table) Memory() uint64 { return t.bytes }

// Queue is what keys need of their queue.
type Queue interface {
	// Settings returns the settings in force.
	Settings() *command.QueueSettings
	// Changed says that a key with ready or running tasks may have opened or closed.
	Changed(c *Account)
	// Assignable says that a key with ready tasks is not asleep.
	Assignable()
	// LettersChanged says that a pause may have changed OldestExpiring.
	LettersChanged()
	// Emptied says that the keys are dropped, and must not be used any more.
	Emptied()
}

// Keys is the fair keys of one queue. It is dropped with its last account.
type Keys struct {
	table *Table
	queue Queue
	byKey map[string]*Account
	bytes uint64
	held  [Pools]holdings

	unfinished, expired Size // of all accounts

	expiring table.Heap[byOldestLetter]

	throttles map[string]*throttle
	saved     table.MapBarrier // of throttles
	alarms    table.Heap[*throttle]
	place     int    // in Table.alarms, unless alarms is empty
	epoch     uint64 // counts the changes of the queue's rate for each key
	throttled uint64 // ready tasks of keys that are asleep
}

// NewKeys returns the keys of a queue, to which the caller adds an account at once.
func (t *Table) NewKeys(q Queue) *Keys {
	all := &Keys{table: t, queue: q, byKey: map[string]*Account{}, throttles: map[string]*throttle{}}
	all.countBytes(keysMemory)
	return all
}

// Account is what one fair key has in a queue.
type Account struct {
	Key string

	keys     *Keys
	members  taskstore.List // in the order of their submits
	throttle *throttle      // nil unless it has a pause, an override or recent starts under a rate
	held     [Pools]holding

	unfinishedWeight, expiredWeight uint64 // see Usage

	unstarted, ready, running, dead uint32

	oldestDeath uint64 // see SetOldestDeath
	expiringAt  int32  // in Keys.expiring, if expires
	expires     bool
}

// Find returns the account of a key, or nil. all may be nil.
func (all *Keys) Find(key string) *Account {
	if all == nil {
		return nil
	}
	return all.byKey[key]
}

// Open returns the account of a key, which it adds if there is none. The caller enrolls a task or changes the key.
func (all *Keys) Open(key string) *Account {
	if c := all.byKey[key]; c != nil {
		return c
	}

	c := &Account{Key: key, keys: all}
	all.byKey[key] = c
	all.countBytes(AccountMemory + int64(len(key)))
	return c
}

func (c *Account) closeIfEmpty() {
	if c.members.First != 0 || c.throttle != nil {
		return
	}

	all := c.keys
	all.countBytes(-AccountMemory - int64(len(c.Key)))
	delete(all.byKey, c.Key)
	if len(all.byKey) == 0 {
		all.Drop()
	}
}

// Drop removes all accounts, none of which may have a task.
func (all *Keys) Drop() {
	if len(all.alarms) > 0 {
		all.table.alarms.Remove(all.place)
	}
	all.table.bytes -= all.bytes
	all.queue.Emptied()
}

func (all *Keys) countBytes(n int64) {
	all.bytes += uint64(n)
	all.table.bytes += uint64(n)
}

// Throttled counts the ready tasks whose keys are paused or at their rate. all may be nil.
func (all *Keys) Throttled() uint64 {
	if all == nil {
		return 0
	}
	return all.throttled
}

// Enroll adds the newest task of a key.
func (c *Account) Enroll(task *taskstore.Node) {
	c.keys.table.Tasks.Push(&c.members, taskstore.InAccount, task)
}

// Unenroll removes a task that is forgotten. That may close the account.
func (c *Account) Unenroll(task *taskstore.Node) {
	c.keys.table.Tasks.Unlink(&c.members, taskstore.InAccount, task)
	c.closeIfEmpty()
}

// Tasks yields the tasks of the key in the order of their submits. c may be nil.
func (c *Account) Tasks() iter.Seq[command.TaskID] {
	return func(yield func(command.TaskID) bool) {
		if c == nil {
			return
		}
		tasks := c.keys.table.Tasks
		for r := c.members.First; r != 0; r = tasks.Next(r, taskstore.InAccount) {
			if !yield(tasks.ID(r)) {
				return
			}
		}
	}
}

// Moved counts a task that has changed its state.
func (c *Account) Moved(from, to command.TaskState) {
	const minusOne = ^uint32(0)
	c.count(from, minusOne)
	c.count(to, 1)
	if c.throttle != nil {
		c.throttle.arm()
	}
}

func (c *Account) count(state command.TaskState, n uint32) {
	switch {
	case state == command.StateNone:
	case state == command.StateReady:
		c.unstarted += n
		c.ready += n
		if c.Asleep() {
			c.keys.throttled += uint64(int32(n))
		}
	case state < command.StateRunning:
		c.unstarted += n
	case state.Busy():
		c.running += n
	case state == command.StateDead:
		c.dead += n
	}
}
