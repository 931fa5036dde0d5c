package doctor

import (
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node"
)

// checkDeadLimit warns before a limit of the cluster drops dead tasks.
func (e *examination) checkDeadLimit(l node.LimitUsage) {
	if (l.Name == node.LimitQueueDeadTasks || l.Name == node.LimitDeadBytes) && l.Max > 0 && float64(l.Used)*100 > float64(l.Max)*limitPercent {
		e.report(Warning, "dead_limit",
			"Raise the limit as 'clatter limits set --help' describes, or redrive the dead tasks. "+
				"Purge those that are no longer needed.",
			"%d of %d are used of the limit %q. Beyond it, the oldest dead tasks are dropped.", l.Used, l.Max, l.Name)
	}
}

// checkDeadShare warns before dead tasks make a queue refuse new ones.
func (e *examination) checkDeadShare(q node.QueueReport) {
	if q.PercentDead <= limitPercent {
		return
	}

	level, effect := Warning, "At 100%, the submits of the fair keys that hold them are refused."
	if q.PercentDead >= 100 {
		level, effect = Error, "The submits of the fair keys that hold them are refused."
	}
	e.reportOn(q.Name, level, "dead_share",
		Command("queues keys", q.Name)+" shows which keys have them; tasks without a key count as one. Fix what makes them fail, and run "+
			Command("tasks redrive --all", q.Name)+" or "+Command("tasks purge --all", q.Name)+".",
		"The dead tasks of queue %s are at %d%% of their share of memory. %s", display.Quote(q.Name), q.PercentDead, effect)
}

// checkDropped reports what only the nodes know: dropped tasks, and the limit of a volatile queue.
func (e *examination) checkDropped(queue string, a attempts) {
	if a.deadDropped > 0 {
		e.reportOn(a.subject, Warning, "dead_tasks_dropped", "Fix what makes the tasks fail, and submit the dropped ones again. The log names the limit.",
			"Queue %s has dropped %s at a limit, most recently within the last day.", display.Quote(queue), display.Count(int(a.deadDropped), "dead task"))
	}
	if a.deadPercent > limitPercent {
		e.reportOn(a.subject, Warning, "dead_limit", "Fix what makes the tasks fail. If their errors are not needed, shorten DeadRetention.",
			"The volatile queue %s is at %d%% of its limit on dead tasks. Beyond it, the oldest are dropped.", display.Quote(queue), a.deadPercent)
	}
}
