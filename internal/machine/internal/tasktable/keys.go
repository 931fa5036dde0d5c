package tasktable

import (
	"fmt"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/fairkeys"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/machine/internal/taskstore"
	"github.com/clatter-go/clatter/internal/version"
)

// keyed connects a queue with its fair keys.
type keyed struct {
	keys          *fairkeys.Keys
	table         *Table
	queue         *queue
	oldestUnkeyed [fairkeys.Pools]taskstore.Ref // of the finished tasks
	expiring      taskstore.Ref                 // see nextToExpire
}

func (k *keyed) Settings() *command.QueueSettings { return &k.queue.settings }

func (k *keyed) Changed(c *fairkeys.Account) { k.queue.scheduler.SetClosed(c.Key, k.queue.closes(c)) }

func (k *keyed) Assignable() { k.table.touch(k.queue) }

func (k *keyed) Emptied() { k.queue.keyed = nil }

// limitsKeys reports whether the rules of version.KeyLimits apply.
func (t *Table) limitsKeys() bool { return t.shared.ClusterVersion >= version.KeyLimits }

// keys returns nil if the queue has none, or is nil.
func (q *queue) keys() *fairkeys.Keys {
	if q == nil || q.keyed == nil {
		return nil
	}
	return q.keyed.keys
}

// account returns nil for a task without a fair key.
func (x *task) account() *fairkeys.Account {
	if x.more == nil || x.more.ties == nil {
		return nil
	}
	return x.more.ties.account
}

func (x *task) fairKey() string {
	if c := x.account(); c != nil {
		return c.Key
	}
	return ""
}

// openAccount returns the account of a key, which it adds if there is none.
func (t *Table) openAccount(q *queue, key string) *fairkeys.Account {
	if q.keyed == nil {
		q.keyed = &keyed{table: t, queue: q, oldestUnkeyed: [...]taskstore.Ref{resultPool: q.finished.First, letterPool: q.letters.First}}
		q.keyed.expiring = q.letters.First
		q.keyed.keys = t.fairKeys.NewKeys(q.keyed)
	}
	return q.keyed.keys.Open(key)
}

// enroll adds a task to the lists that are in the order of the submits.
func (x *task) enroll() {
	x.store().Push(&x.queue.all, taskstore.InQueue, &x.Node)
	if x.account() != nil {
		x.account().Enroll(&x.Node)
	}
}

// unenroll undoes enroll for a task that is forgotten.
func (x *task) unenroll() {
	x.store().Unlink(&x.queue.all, taskstore.InQueue, &x.Node)
	if x.account() != nil {
		x.account().Unenroll(&x.Node)
	}
}

// link follows a task into its queue's list of finished tasks.
func (k *keyed) link(x *task) {
	switch pool := x.pool(); {
	case pool >= fairkeys.Pools:
	case x.account() != nil:
		x.account().Link(pool, &x.Node)
	case k.oldestUnkeyed[pool] == 0:
		k.oldestUnkeyed[pool] = x.Ref()
	}
}

// unlink undoes link for a task that is still in its queue's list.
func (k *keyed) unlink(x *task) {
	if k.expiring == x.Ref() {
		k.expiring = 0
	}

	switch pool := x.pool(); {
	case pool >= fairkeys.Pools:
	case x.account() != nil:
		x.account().Unlink(pool, &x.Node)
	case k.oldestUnkeyed[pool] == x.Ref():
		k.oldestUnkeyed[pool] = k.table.firstUnkeyed(x.next())
	}
}

func (t *Table) firstUnkeyed(from taskstore.Ref) taskstore.Ref {
	for from != 0 && t.hasFairKey(from) {
		from = t.tasks.Next(from, taskstore.InPlace)
	}
	return from
}

// countHeld adds a finished task to what its key holds if n is 1, and removes it if n is -1.
func (x *task) countHeld(n int64, bytes uint64) {
	switch c := x.account(); {
	case c == nil:
	case x.pool() == expiredPool:
		c.CountExpired(n, bytes+taskRoom)
	default:
		c.CountHeld(x.pool(), n, bytes+taskRoom)
	}
}

func (q *queue) largestHolder(pool int, by fairkeys.Measure) fairkeys.Holder {
	return q.keys().Largest(pool, by, q.shares[pool].size())
}

// recentResult is how long a caller is expected to need for reading a result.
const recentResult = 5 * 60 * second

// victim returns the task that a limit drops from a pool of the queue, or nil if that is empty. From
// version.OldResultsFirst on, even the largest holder keeps its recent results while the queue has old ones.
func (t *Table) victim(a *table.Step, q *queue, pool int, by fairkeys.Measure) *task {
	oldest := q.keptIn(pool).First
	h := q.largestHolder(pool, by)
	if !h.Large || !t.limitsKeys() {
		return t.unpacked(oldest)
	}

	ofHolder := q.keyed.oldestUnkeyed[pool]
	if h.Key != "" {
		ofHolder = t.tasks.Find(h.Oldest)
	}

	recent := func(r taskstore.Ref) bool { return table.Later(t.peek(r).more.at, recentResult) > a.Now() }
	if pool == resultPool && a.ClusterVersion >= version.OldResultsFirst && !recent(oldest) && recent(ofHolder) {
		return t.unpacked(oldest)
	}
	return t.unpacked(ofHolder)
}

// ThrottleFields codes the pauses, overrides and rates of the fair keys. It follows the tasks and their turns.
func (t *Table) ThrottleFields(k *codec.Coder) {
	for _, q := range t.sortedQueues(k) {
		if k.Reading {
			q.keys().Read(k, func(key string) *fairkeys.Account { return t.openAccount(q, key) })
		} else {
			q.keys().Write(k)
		}
	}
}

// KeepThrottles is KeepSettings for the fair keys, and follows it. The restore has changed real time from was to now.
func (t *Table) KeepThrottles(present *Table, was, now uint64) {
	for name, q := range t.queues { // in any order: no queue depends on another
		present.queues[name].keys().PassOn(func(key string) *fairkeys.Account { return t.openAccount(q, key) }, was, now)
		q.keys().RateChanged() // the queue has the present settings now
	}
}

func (t *Table) checkKeys() error {
	var all []*fairkeys.Keys
	for name, q := range t.queues {
		if q.keyed == nil {
			continue
		}

		all = append(all, q.keys())
		if q.keyed.oldestUnkeyed != [...]taskstore.Ref{t.firstUnkeyed(q.finished.First), t.firstUnkeyed(q.letters.First)} {
			return fmt.Errorf("tasks: the oldest finished task of %q without a key is not known", name)
		}
		if q.keyed.expiring != q.keyed.oldestExpiring() {
			return fmt.Errorf("tasks: the dead task of %q that expires next is not known", name)
		}
	}

	return t.fairKeys.Check(all, func(id command.TaskID) (command.TaskState, int, uint64) {
		x := t.peekID(id)
		if x.place < command.StateDone {
			return x.place, 0, x.burden() + taskRoom
		}
		return x.place, x.pool(), x.keptBytes() + taskRoom
	})
}
