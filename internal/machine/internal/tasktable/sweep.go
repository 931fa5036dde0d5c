package tasktable

import (
	"iter"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// sweepSlices times Bounds.Slice is how many tasks one command changes, from version 2 on.
const sweepSlices = 2

// search hands the tasks that a filter names to take, the oldest first, until that has no
// more room. It begins with the task of an id, and returns that with which to go on; 0 is the end.
func (t *Table) search(q *queue, f *command.TaskFilter, from command.TaskID, wall int64, take func(*task) bool) (next command.TaskID) {
	looked := 0
	for x := range t.candidates(q, f, from) {
		if looked++; looked > command.MaxTasksExamined || filterNames(f, x, wall) && !take(x) {
			return x.id
		}
	}
	return 0
}

// candidates yields the tasks of a queue in the order of their submits, or those that are
// named by their ids.
func (t *Table) candidates(q *queue, f *command.TaskFilter, from command.TaskID) iter.Seq[*task] {
	return func(yield func(*task) bool) {
		for i, id := range f.IDs {
			if i > 0 && id == f.IDs[i-1] {
				continue // named twice: a task that is redriven is not dead any more
			}
			if x := t.byID.at(id); x != nil && x.queue == q && id >= from && !yield(x) {
				return
			}
		}
		if len(f.IDs) > 0 {
			return
		}
		x := t.byID.at(from)
		if x == nil || x.queue != q { // forgotten meanwhile
			x = t.firstFrom(q, from)
		}
		for ; x != nil && yield(x); x = x.peers.Next {
		}
	}
}

// firstFrom returns the first task of a queue whose id is at least from, or nil. It walks the queue and
// the ids around from at the same pace, and the shortest way ends the search.
func (t *Table) firstFrom(q *queue, from command.TaskID) *task {
	x := q.all.First
	for n := command.TaskID(1); x != nil && x.id < from; n, x = n+1, x.peers.Next {
		if y := t.byID.at(from + n); y != nil && y.queue == q && y.id > from {
			return y
		}
		if y := t.byID.at(from - n); y != nil && y.queue == q {
			return y.peers.Next
		}
	}
	return x
}

func filterNames(f *command.TaskFilter, x *task, wall int64) bool {
	return f.States&(1<<x.place) != 0 && (f.OrderKey == "" || x.lane != nil && x.lane.key == f.OrderKey) &&
		(f.Group == 0 || x.memberOf() == f.Group) && (!f.Groups || x.members() != nil) &&
		(f.Older == 0 || uint64(max(wall-x.submitted, 0)) >= f.Older)
}

// list answers QueryTasks.
func (t *Table) list(q *command.Query, now moment) command.Result {
	var page command.TaskList
	if why := q.Filter.Problem(); why != "" {
		return table.Invalid(why)
	}
	queue := t.queues[q.Name]
	if queue == nil {
		return command.Result{Body: command.Encode(&page)}
	}
	size, explain := 0, t.explainer(queue, now)
	page.Next = t.search(queue, &q.Filter, command.TaskID(q.Seq), now.wall, func(x *task) bool {
		one := x.info()
		if key := q.After; key != "" && key != one.OrderKey && key != one.Unique && key != x.fairKey() {
			return true
		}
		if q.N == 1 {
			one.Payload, one.Value = nil, nil
		}
		one.Details = explain.details(x)
		t.describeGroups(x, &one.Details)
		size += infoSize(&one)
		if n := len(page.Tasks); n > 0 && (size > command.MaxPayload || q.Limit > 0 && uint64(n) >= q.Limit) {
			return false
		}
		page.Tasks = append(page.Tasks, one)
		return true
	})
	return command.Result{Body: command.Encode(&page)}
}

// infoSize is about what the task takes in a message.
func infoSize(i *command.TaskInfo) int {
	return taskWeight + len(i.Payload) + len(i.Value) + len(i.Err) + len(i.Node) + len(i.OrderKey) + len(i.Unique) + detailsSize(&i.Details)
}

func (x *task) info() command.TaskInfo {
	i := command.TaskInfo{
		TaskResult: x.result(), Lost: uint64(x.lost), Crashes: uint64(x.crashes), Claim: x.claim,
		Priority: x.priority, Submitted: x.submitted, Payload: x.payload, Own: x.own(),
	}
	if x.lane != nil {
		i.OrderKey = x.lane.key
	}
	if x.more != nil && x.more.unique != nil {
		i.Unique = x.more.unique.key
	}
	return i
}

// sweep redrives or purges the tasks that a filter names, some at a time: the answer says
// where to go on. What a worker has is never swept, and only the dead can be redriven: of
// the others nothing is left to run.
func (t *Table) sweep(a *table.Step, c *command.Sweep) command.Result {
	answer := command.SweepAnswer{}
	if why := c.Filter.Problem(); why != "" {
		return table.Invalid(why)
	}
	q := t.queues[c.Queue]
	if q == nil {
		answer.NoQueue = true
		return command.Result{Body: a.Encode(&answer, 16)}
	}
	c.Filter.States &^= 1<<command.StateRunning | 1<<command.StateStopping
	if !c.Purge {
		c.Filter.States &= 1 << command.StateDead
	}
	if !c.Purge && len(t.over) > 0 { // tasks are still dying with their predecessors
		answer.Next = max(c.From, 1)
		return command.Result{Body: a.Encode(&answer, 16)}
	}
	if most := sweepSlices * uint64(t.limit.BatchSize()); t.second() && (c.Limit == 0 || c.Limit > most) {
		c.Limit = most
	}
	var named []*task // first, because the end of one may forget others
	answer.Next = t.search(q, &c.Filter, c.From, a.Wall, func(x *task) bool {
		if c.Limit > 0 && uint64(len(named)) >= c.Limit {
			return false
		}
		named = append(named, x)
		return true
	})
	skipped := map[command.TaskID]bool{}
	for _, x := range named {
		if c.Purge {
			answer.Done++
			t.purge(a, x)
			continue
		}
		if m := x.more.memo; m != nil && m.unique != nil {
			t.freeIfLapsed(a, q, m.unique.key)
		}
		if t.staysDead(x, skipped) {
			skipped[x.id] = true
			answer.Skipped++
			continue
		}
		if r := t.refuseRedrive(x); r.Code != command.OK {
			if answer.Done == 0 {
				return r
			}
			answer.Next = x.id
			break
		}
		answer.Done++
		t.redrive(a, x)
	}
	return command.Result{N: answer.Done, Body: a.Encode(&answer, 16)}
}

// purge forgets a task. One that is not finished is cancelled first, for those who wait.
func (t *Table) purge(a *table.Step, x *task) {
	if x.place != command.StateNone && x.place < command.StateDone {
		t.conclude(a, x, command.StateCancelled, "purged", nil)
	}
	if t.byID.at(x.id) == x {
		t.forget(x)
	}
}

// redrive puts a dead task back in line, with all its attempts before it.
func (t *Table) redrive(a *table.Step, x *task) {
	t.regroup(a, x)
	t.exhume(x)
	more := x.more
	more.err, more.value, more.at, more.deadline = "", nil, 0, 0
	x.attempt, x.lost, x.crashes, x.rank = 0, 0, 0, fresh
	t.load(x)
	t.reclaim(a, x)
	t.wait(x)
	lane := x.lane
	x.lane = nil
	if lane != nil && !x.queue.lane(lane.key).join(x) {
		t.move(x, command.StateBlocked, nil)
		return
	}
	t.enter(a, x, command.StateScheduled)
}

// roomFor reports whether a dead task may be unfinished again.
func (t *Table) roomFor(x *task) bool {
	q := x.queue
	return q.unstarted() < q.settings.MaxReady && q.pending+x.burden() <= t.limit.Pending &&
		t.pending+x.burden()+taskRoom <= t.limit.Ledger
}

// unstarted counts the tasks that are neither finished nor with a worker.
func (q *queue) unstarted() uint64 {
	return q.count[command.StateReady] + q.count[command.StateBlocked] + q.count[command.StateScheduled] + q.count[command.StateRetrying] + q.count[command.StateWaiting]
}

// pause stops the start of tasks, or lets it go on. What runs is not touched.
func (t *Table) pause(c *command.Pause) command.Result {
	if why := command.NameProblem(c.Queue); why != "" {
		return table.Invalid("queue " + why)
	}
	if t.second() && t.queues[c.Queue] == nil {
		return t.pauseEarly(c)
	}
	if t.crowded(c.Queue) {
		return table.Full(command.BoundQueues, "queues", t.limit.Queues)
	}
	q := t.queue(c.Queue)
	q.paused = c.Paused
	t.touch(q)
	return command.Result{}
}
