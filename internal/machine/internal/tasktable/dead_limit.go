package tasktable

import (
	"fmt"
	"slices"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/fairkeys"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// The names of Bounds.Dead and Bounds.AllDead.
const (
	deadTasksLimit = "queue_dead_tasks"
	deadBytesLimit = "dead_bytes"
)

// From version 9 on, these two limits are not set unless an operator does. Dead letters then stay, and have a share of
// the memory (dead_share.go). At version 9 they count against the limits that have admitted them instead: against
// MaxReady without the first, and against the bytes of unfinished tasks without the second. Expired tasks are routine
// in some queues, so they have no such share, and the oldest of them are dropped at fixed limits.
const (
	notSet = 1 << 40

	// These are also the defaults of the two limits before version 9.
	expiredTasks = 100_000
	expiredBytes = 256 << 20
)

func isSet(limit uint64) bool { return limit < notSet }

// LiftDeadLimits is the migration to version 9 that unsets the limits which have their earlier defaults.
func (t *Table) LiftDeadLimits() {
	if t.limit.Dead == expiredTasks {
		t.limit.Dead = notSet
	}
	if t.limit.AllDead == expiredBytes {
		t.limit.AllDead = notSet
	}
}

// keepsDead reports whether no dead letter is dropped, given their own limit.
func (t *Table) keepsDead(limit uint64) bool {
	return t.shared.ClusterVersion >= version.KeptDeadTasks && !isSet(limit)
}

// countsDead reports whether the dead letters count as unfinished tasks, given their own limit.
func (t *Table) countsDead(limit uint64) bool { return t.keepsDead(limit) && !t.sharesDead() }

// countedDeadTasks returns the dead letters that count against the queue's MaxReady.
func (t *Table) countedDeadTasks(q *queue) uint64 {
	if !t.countsDead(t.limit.Dead) {
		return 0
	}
	return q.shares[letterPool].tasks
}

// countedDeadBytes returns what the dead letters take of Bounds.Pending in the queue, and of Bounds.Ledger.
func (t *Table) countedDeadBytes(q *queue) (ofQueue, ofAll uint64) {
	if !t.countsDead(t.limit.AllDead) {
		return 0, 0
	}
	return q.shares[letterPool].bytes, t.pools[letterPool].weight
}

// hasTooManyDead reports whether a dead task of the queue must be dropped.
func (t *Table) hasTooManyDead(q *queue) bool {
	if t.keepsDead(t.limit.Dead) {
		return q.shares[expiredPool].tasks > expiredTasks
	}
	return q.deadLetters() > t.limit.Dead
}

// deadAdvice is appended at version 9 to a refusal to which the queue's dead letters contribute. It names the fair
// key that has the most.
// [command.Result.Exhausted] removes the names for callers, and relies on how the text begins.
func (q *queue) deadAdvice() string {
	ofKey := ""
	if h := q.largestHolder(letterPool, fairkeys.ByWeight); h.Key != "" {
		ofKey = fmt.Sprintf(`, %d of them of fair key "%s"`, h.Tasks, h.Key)
	}
	return fmt.Sprintf(`; dead tasks count too, and queue "%s" has %d%s: free them with 'clatter tasks redrive QUEUE --all' or 'clatter tasks purge QUEUE --all'`,
		q.settings.Queue, q.shares[letterPool].tasks, ofKey)
}

// DeadAdvice is appended to a refusal at a limit on the bytes of all queues. It names the queue with the most dead
// letters, and is empty unless those of all queues take a hundredth of the limit at version 9.
func (t *Table) DeadAdvice(limit uint64) string {
	p := &t.pools[letterPool]
	if t.shared.ClusterVersion < version.KeptDeadTasks || t.sharesDead() || p.weight <= limit/100 {
		return ""
	}
	return p.shares[0].queue.deadAdvice()
}

// warnOfDeadLimits reports the limits that are more than 80% used after a death in the queue.
func (t *Table) warnOfDeadLimits(a *table.Step, q *queue) {
	if q.deadLetters() > t.limit.Dead-t.limit.Dead/5 {
		reportDeadLimit(a, q, deadTasksLimit, 0)
	}
	if t.pools[letterPool].weight+t.pools[expiredPool].weight > t.limit.AllDead-t.limit.AllDead/5 {
		reportDeadLimit(a, q, deadBytesLimit, 0)
	}
	if t.deadPercent(q) > 80 {
		reportDeadLimit(a, q, command.DeadShareLimit, 0)
	}
}

// evict forgets a finished task because of a limit, and records that. limit is the one that applies if the task is dead.
func (t *Table) evict(a *table.Step, x *task, limit string) {
	switch {
	case x.place != command.StateDead:
		t.noteCut(x)
	case limit == deadTasksLimit && !isSet(t.limit.Dead), limit == deadBytesLimit && !isSet(t.limit.AllDead):
		reportDeadLimit(a, x.queue, command.ExpiredLimit, 1)
	default:
		reportDeadLimit(a, x.queue, limit, 1)
	}
	t.forget(x)
}

// reportDeadLimit adds to one of the last three reports if it can, because there are three limits.
func reportDeadLimit(a *table.Step, q *queue, limit string, dropped uint64) {
	last := a.Out.DeadLimits[max(len(a.Out.DeadLimits)-3, 0):]
	if i := slices.IndexFunc(last, func(l command.DeadLimit) bool { return l.Queue == q.settings.Queue && l.Limit == limit }); i >= 0 {
		last[i].Dropped += dropped
		return
	}
	a.Out.DeadLimits = append(a.Out.DeadLimits, command.DeadLimit{Queue: q.settings.Queue, Limit: limit, Dropped: dropped})
}
