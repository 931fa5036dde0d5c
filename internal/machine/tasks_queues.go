package machine

import "github.com/clatter-go/clatter/internal/version"

// second reports whether the rules of cluster version 2 apply.
func (t *tasks) second() bool { return *t.version >= version.Second }

// NoSuchQueue is Result.N of a Pause whose queue does not exist, from version 2 on.
const NoSuchQueue = 1

// pauseEarly pauses or resumes a name that is no queue. It creates none, because the name may be
// mistyped; the pause takes effect if the queue is created later.
func (t *tasks) pauseEarly(c *Pause) Result {
	switch {
	case !c.Paused:
		if t.pausedEarly[c.Queue] {
			delete(t.pausedEarly, c.Queue)
			return Result{}
		}
	case !t.pausedEarly[c.Queue] && uint64(len(t.pausedEarly)) >= t.limit.Queues:
		return full("queues", t.limit.Queues)
	default:
		t.pausedEarly[c.Queue] = true
	}
	return Result{N: NoSuchQueue}
}

// retainPauses keeps the early pauses of the present state over a restore.
func (t *tasks) retainPauses(present *tasks) {
	for name := range present.pausedEarly {
		if q := t.queues[name]; q != nil {
			q.paused = true
		} else {
			t.pausedEarly[name] = true
		}
	}
}

func (t *tasks) earlyPauseFields(k *coder) {
	names := sortedKeys(t.pausedEarly)
	if strs(k, &names); k.reading {
		for _, name := range names {
			t.pausedEarly[name] = true
		}
	}
}

// DeleteQueue removes a queue with its tasks, unique keys, schedules and settings. Task ids and
// claims are numbered over all queues, so a later queue of the same name reuses none.
//
// One command forgets a part of the tasks; N of the answer is how many are left, and the queue is
// gone when it is 0. NotFound: there is no such queue. Conflict: nothing was changed, and Body is a
// QueueUse.
type DeleteQueue struct {
	Queue string
	Force bool // only workers prevent it; unfinished tasks are cancelled
}

func (m *DeleteQueue) fields(k *coder) { k.str(&m.Queue); k.flag(&m.Force) }

// QueueUse is what keeps a queue from being deleted.
type QueueUse struct{ Workers, Unfinished, Dead, Schedules uint64 }

func (m *QueueUse) fields(k *coder) {
	k.u64(&m.Workers)
	k.u64(&m.Unfinished)
	k.u64(&m.Dead)
	k.u64(&m.Schedules)
}

func (t *tasks) deleteQueue(a *apply, c *DeleteQueue) Result {
	q := t.queues[c.Queue]
	if q == nil {
		if !t.pausedEarly[c.Queue] {
			return Result{Code: NotFound}
		}
		delete(t.pausedEarly, c.Queue)
		return Result{}
	}
	var use QueueUse
	for _, o := range t.owners {
		if _, found := o.find(c.Queue); found {
			use.Workers++
		}
	}
	if !c.Force {
		use.Unfinished, use.Dead, use.Schedules = q.unstarted()+q.count[running]+q.count[stopping], q.count[dead], uint64(len(q.crons))
	}
	if use != (QueueUse{}) {
		return Result{Code: Conflict, Body: a.encode(&use, 16)}
	}
	// First, so that no tick adds tasks between the parts.
	t.crons -= uint64(len(q.crons))
	clear(q.crons)
	for n := 0; q.all.first != nil && n < sweepSlices*t.limit.slice(); n++ {
		x := q.all.first
		if x.place < done {
			t.conclude(a, x, cancelled, "queue deleted", nil)
		}
		t.forget(x)
	}
	var left uint64
	for _, n := range q.count {
		left += n
	}
	if left > 0 {
		return Result{N: left}
	}
	t.dropUniques(q)
	t.pace(q, 0)
	t.undeclare(a, q)
	delete(t.queues, c.Queue)
	return Result{}
}
