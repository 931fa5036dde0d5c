package soak

import (
	"maps"

	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

// checkTasks requires one task for each unique key, one start for each claim, and that no task is lost.
func checkTasks(h *History, fail report) {
	for _, starts := range group(h.ok(event.TaskStart), byID) {
		distinct(fail, "a claim", starts, byToken)
	}
	done, dead := group(h.ok(event.TaskDone), byID), group(h.ok(event.TaskDead), byID)
	// A Submit that is refused as a duplicate returns the ID of the existing task.
	for _, same := range group(with(h.all(event.Submit, event.TaskStart), event.OK, event.Refused), byKey) {
		tasks := group(same, byID)
		maps.DeleteFunc(tasks, func(id string, _ []event.Event) bool { return dead[id] != nil })
		if len(tasks) > 1 {
			fail("a unique key has two tasks", same...)
		}
		for id, events := range tasks {
			if done[id] == nil && h.complete() {
				fail("a task is lost", events...)
			}
		}
	}
}

// checkSchedules requires exactly one task for each tick. A task may run more than once.
func checkSchedules(h *History, fail report) {
	runs := sorted(h.ok(event.Tick), byN)
	// A task that died before it ran explains one missing tick.
	excused := int64(len(group(h.ok(event.Tick, event.TickDead), byID)) - len(group(runs, byID)))
	for i := 1; i < len(runs); i++ {
		switch a, b := runs[i-1], runs[i]; {
		case a.N == b.N && a.ID != b.ID:
			fail("a tick has two tasks", a, b)
		case b.N > a.N+1 && h.complete():
			excused -= b.N - a.N - 1
			if excused < 0 {
				fail("a tick is missing", a, b)
			}
		}
	}
}
