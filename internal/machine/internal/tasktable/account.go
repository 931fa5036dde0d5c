package tasktable

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// A fair key has an account while it has a task in any state, or a throttle. Accounts are derived from the
// tasks at every cluster version, and snapshots store only the throttles. No rule reads them before version 9.

// accounts is the fair keys of one queue.
type accounts struct {
	queue *queue
	byKey map[string]*account
	bytes uint64 // their part of Table.accountBytes

	held [heldPools]holdings // see key_retention.go

	// See key_throttle.go.
	throttles map[string]*throttle
	saved     table.MapBarrier // of throttles
	alarms    table.Heap[*throttle]
	place     int    // in Table.keyAlarms, unless alarms is empty
	epoch     uint64 // counts the changes of the queue's rate for each key
	throttled uint64 // ready tasks of keys that are asleep
}

// account is what one fair key has in a queue.
type account struct {
	key      string
	all      table.List[task] // in the order of their submits
	throttle *throttle        // nil unless it has a pause, an override or recent starts under a rate
	held     [heldPools]holding

	unstarted, ready, running, dead uint32
}

func inAccount(x *task) *table.Links[task] { return &x.more.ties.inAccount }

// account returns nil for a task without a fair key.
func (x *task) account() *account {
	if x.more == nil || x.more.ties == nil {
		return nil
	}
	return x.more.ties.account
}

// findAccount returns nil if the key has none. q may be nil.
func (q *queue) findAccount(key string) *account {
	if q == nil || q.accounts == nil {
		return nil
	}
	return q.accounts.byKey[key]
}

// openAccount returns the account of a key, which it adds if there is none.
func (t *Table) openAccount(q *queue, key string) *account {
	if c := q.findAccount(key); c != nil {
		return c
	}

	if q.accounts == nil {
		q.accounts = &accounts{queue: q, byKey: map[string]*account{}, throttles: map[string]*throttle{}}
		for pool := range q.accounts.held {
			q.accounts.held[pool].oldestUnkeyed = q.keptIn(pool).First
		}
		t.countAccountBytes(q, accountsMemory)
	}

	c := &account{key: key}
	for pool := range c.held {
		c.held[pool].account = c
	}
	q.accounts.byKey[key] = c
	t.countAccountBytes(q, accountMemory+int64(len(key)))
	return c
}

// closeIfEmpty removes an account that has neither tasks nor a throttle.
func (t *Table) closeIfEmpty(q *queue, c *account) {
	if c.all.First != nil || c.throttle != nil {
		return
	}

	t.countAccountBytes(q, -accountMemory-int64(len(c.key)))
	delete(q.accounts.byKey, c.key)
	if len(q.accounts.byKey) == 0 {
		t.dropAccounts(q)
	}
}

// dropAccounts removes all accounts of a queue, none of which has a task.
func (t *Table) dropAccounts(q *queue) {
	if q.accounts == nil {
		return
	}

	if len(q.accounts.alarms) > 0 {
		t.keyAlarms.Remove(q.accounts.place)
	}
	t.accountBytes -= q.accounts.bytes
	q.accounts = nil
}

func (t *Table) countAccountBytes(q *queue, n int64) {
	q.accounts.bytes += uint64(n)
	t.accountBytes += uint64(n)
}

// limitsKeys reports whether the rules of version.KeyLimits apply.
func (t *Table) limitsKeys() bool { return t.shared.ClusterVersion >= version.KeyLimits }

// enroll adds a task to the lists that are in the order of the submits.
func (x *task) enroll() {
	x.queue.all.Push(x, inQueue)
	if c := x.account(); c != nil {
		c.all.Push(x, inAccount)
	}
}

// unenroll undoes enroll for a task that is forgotten.
func (t *Table) unenroll(x *task) {
	x.queue.all.Remove(x, inQueue)
	if c := x.account(); c != nil {
		c.all.Remove(x, inAccount)
		t.closeIfEmpty(x.queue, c)
	}
}

// leaving is called before a task leaves the list of its place.
func (all *accounts) leaving(x *task) {
	const minusOne = ^uint32(0)
	all.count(x, minusOne)
	if x.place >= command.StateDone {
		all.unlinkFinished(x)
	}
}

// entered is called after a task has joined the list of its place.
func (all *accounts) entered(x *task) {
	all.count(x, 1)
	if x.place >= command.StateDone {
		all.linkFinished(x)
	}
}

func (all *accounts) count(x *task, n uint32) {
	c := x.account()
	switch {
	case c == nil:
	case x.place == command.StateReady:
		c.unstarted += n
		c.ready += n
		if c.asleep() {
			all.throttled += uint64(int32(n))
		}
	case x.place < command.StateRunning:
		c.unstarted += n
	case x.place.Busy():
		c.running += n
	case x.place == command.StateDead:
		c.dead += n
	}
}

// throttled counts the ready tasks whose keys are paused or at their rate.
func (q *queue) throttled() uint64 {
	if q.accounts == nil {
		return 0
	}
	return q.accounts.throttled
}
