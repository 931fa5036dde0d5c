package doctor

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/seam/hidden"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/inside"
	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/workqueue"
)

// backlog describes a queue whose ready tasks do not start.
type backlog struct {
	workers, undecodable int
	oldest               []inspect.Task // the first ready tasks
	pooled               bool           // nothing runs, and a node handles the queue with a pool
}

func (d *Doctor) readQueues(ctx context.Context, e *examination) error {
	if err := inside.AllQueues(ctx, d.node, e.State); err != nil {
		return err
	}
	return cmp.Or(d.readBacklogs(ctx, e), d.readFairKeys(ctx, e), d.readGroups(ctx, e), d.readSchedules(ctx, e))
}

// readBacklogs asks why the ready tasks of queues wait.
func (d *Doctor) readBacklogs(ctx context.Context, e *examination) error {
	if !slices.ContainsFunc(e.State.Queues.First, func(q node.QueueReport) bool { return q.Ready > 0 }) {
		return nil
	}
	in := inspect.New(d.node)
	e.backlogs = map[string]backlog{}
	queues, err := in.Queues(ctx, "")
	for _, q := range queues {
		if q.Undecodable > 0 || q.Oldest > longWait {
			page, _ := in.Tasks(ctx, q.Name, inspect.Search{States: []string{"ready"}})
			// At cluster version 9, throttled tasks are listed as ready, but do not say why the others wait.
			page.Tasks = slices.DeleteFunc(page.Tasks, func(t inspect.Task) bool { return t.Throttled })
			pooled := q.Running == 0 && q.Workers > 0 && len(hidden.Of(d.node.Queues()).PoolNodes(ctx, q.Name)) > 0
			e.backlogs[q.Name] = backlog{workers: q.Workers, undecodable: q.Undecodable, oldest: page.Tasks, pooled: pooled}
		}
	}
	return err
}

func (e *examination) checkQueues() {
	// Queues share the memory of their workers.
	crashing := slices.ContainsFunc(e.State.Queues.First, func(q node.QueueReport) bool { return q.LostTogether > 0 })
	for _, q := range e.State.Queues.First {
		if strings.HasPrefix(q.Name, sagaQueues) {
			q.Dead, q.Expired = 0, 0 // they belong to stuck runs, and redriving a task does not continue its run
		}
		e.checkQueue(q, e.backlogs[q.Name], crashing)
		e.checkQueueLimits(q)
		e.checkDeadShare(q)
		e.checkFairKeys(q.Name)
	}
}

func (e *examination) checkQueueLimits(q node.QueueReport) {
	name := display.Quote(q.Name)
	if q.PercentFull > limitPercent {
		action := Command("tasks list", q.Name) + " lists its tasks; delayed tasks count too. Add workers, or raise MaxReady in the program."
		e.reportOn(q.Name, Warning, "queue_full", action, "Queue %s is at %d%% of its MaxReady. Submits are refused at 100%%.", name, q.PercentFull)
	}
	if q.KeptFor > 0 {
		e.reportOn(q.Name, Note, "retention_cut",
			"If you need older tasks, raise the limit that is fully used in 'clatter limits list': queue_finished_tasks, queue_finished_bytes "+
				"or finished_bytes, or else memory_bytes. Otherwise shorten Retention.",
			"Queue %s has its finished tasks for only %s, because a limit has dropped them before their Retention ended.", name, display.Duration(q.KeptFor))
	}
	if q.Overridden {
		e.reportOn(q.Name, Note, "queue_overridden",
			Command("queues show", q.Name)+" has the values. Run "+Command("queues reset", q.Name)+
				" when the program's should apply again.",
			"Queue %s has limits that were set at run time. A deploy does not change them.", name)
	}
}

func (e *examination) checkQueue(q node.QueueReport, b backlog, crashing bool) {
	name := display.Quote(q.Name)
	if b.undecodable > 0 {
		var ids []string
		for _, t := range b.oldest {
			if t.WaitReason == workqueue.WaitUndecodable && len(ids) < maxRepeats {
				ids = append(ids, t.ID)
			}
		}
		which, action := "", "Start a worker whose payload type fits, or cancel the tasks and submit them again. "+
			Command("tasks list --state ready", q.Name)+" lists the waiting tasks."
		if len(ids) > 0 {
			which = ", such as " + strings.Join(ids, ", ")
			action = Command("tasks show", q.Name, ids[0]) + " has the error. Start a worker whose payload type fits, or run " +
				Command("tasks cancel", q.Name, ids[0]) + " and submit again."
		}
		e.reportOn(q.Name, Warning, "undecodable_tasks", action,
			"Queue %s has %s whose payload a worker cannot decode%s.", name, display.Count(b.undecodable, "task"), which)
	}

	var first inspect.Task
	if len(b.oldest) > 0 {
		first = b.oldest[0]
	}
	waits := fmt.Sprintf("Queue %s has %s, and the oldest has waited for %s.", name, display.Count(q.Ready, "ready task"), display.Duration(q.Oldest))
	switch reason := first.WaitReason; {
	case q.Paused:
		e.reportOn(q.Name, Note, "queue_paused", "Run "+Command("queues resume", q.Name)+" when it should continue.",
			"Queue %s is paused, with %s.", name, display.Count(q.Ready, "ready task"))
	case q.Oldest <= longWait, reason == workqueue.WaitUndecodable:
	case reason == workqueue.WaitRestore:
		e.reportOn(q.Name, Note, "queue_restored", "Wait. The queue continues by itself.",
			"Queue %s has %s. %s", name, display.Count(q.Ready, "ready task"), first.Why)
	case reason == workqueue.WaitSuspect:
		e.reportOn(q.Name, Warning, "queue_backlog",
			"The tasks start by themselves, one after another. "+
				"Find out why the workers crashed, and make the program call Leave before it exits.",
			"%s %s", waits, first.Why)
	case reason == workqueue.WaitAffinity:
		e.reportOn(q.Name, Warning, "queue_stalled", "Start a worker on a node with those labels.", "%s %s", waits, first.Why)
	case crashing && (q.Running > 0 || b.pooled):
		e.reportOn(q.Name, Warning, "queue_backlog",
			"First find out why tasks keep losing their workers, because running more at once may make that worse.",
			"%s", waits)
	case reason == workqueue.WaitRate, reason == workqueue.WaitConcurrency, reason == workqueue.WaitKeyConcurrency:
		action := "Raise that limit in the program or as 'clatter queues set --help' describes, or submit less."
		if q.Overridden {
			action = "If the reason for that limit has passed, raise it as 'clatter queues set --help' describes, " +
				"or remove the overrides with " + Command("queues reset", q.Name) + "."
		}
		e.reportOn(q.Name, Warning, "queue_backlog", action, "%s %s", waits, first.Why)
	case b.pooled:
		e.reportOn(q.Name, Warning, "queue_backlog",
			"Enlarge the pool, add nodes, or raise the queue's Workers.Priority.",
			"%s It shares a pool of workers, which other queues keep busy.", waits)
	case q.Running == 0:
		why := Command("tasks list --state ready", q.Name) + " lists the waiting tasks."
		if first.ID != "" {
			why = Command("tasks show", q.Name, first.ID) + " says why the oldest task waits."
		}
		action := "Start a worker for the queue. " + why
		if b.workers > 0 {
			action = "The queue has a worker. If this lasts, read its log. " + why
		}
		e.reportOn(q.Name, Warning, "queue_stalled", action, "Queue %s runs nothing, although a task has been ready for %s.", name, display.Duration(q.Oldest))
	default:
		e.reportOn(q.Name, Warning, "queue_backlog", "Add workers, or raise their concurrency.", "%s", waits)
	}

	if q.OverdueSchedules > 0 {
		e.reportOn(q.Name, Warning, "schedule_overdue",
			"Find it with "+Command("schedules list", q.Name)+
				". Start a program that registers it, or read the log of one that does. "+
				"A stored schedule waits for room in its queue, its key or the cluster; the leader's log says which.",
			"Queue %s has %s with a missed tick.", name, display.Count(q.OverdueSchedules, "schedule"))
	}

	if dead := q.Dead - q.Expired; dead > 0 { // a redrive leaves expired tasks alone
		e.reportOn(q.Name, Note, "dead_tasks",
			"Count their errors with "+Command("tasks errors", q.Name)+" or list them with "+
				Command("tasks list --state dead", q.Name)+", fix the cause, and run "+
				Command("tasks redrive --all", q.Name)+".",
			"Queue %s has %s.", name, display.Count(dead, "dead task"))
	}
	if q.Expired > 0 {
		e.reportOn(q.Name, Note, "expired_tasks",
			"See them with "+Command("tasks list --state expired", q.Name)+". If they should still run, use "+
				Command("tasks redrive --expired", q.Name)+".",
			"Queue %s has %s.", name, display.Count(q.Expired, "expired task"))
	}
}
