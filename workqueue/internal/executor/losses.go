package executor

import "time"

// WarnOfLosses logs the remedy if some tasks keep losing their workers together, because no rule cures a
// process that runs more tasks than its memory holds.
func (x *Executor) WarnOfLosses(tasks int) {
	if tasks == 0 {
		return
	}
	if _, ok := x.warned.Count("losses", time.Minute); !ok {
		return
	}
	limit := "Workers.N"
	if x.Options.Durable {
		limit = "the queue's Concurrency or Workers.N"
	}
	x.env.Log.Warn("tasks have lost their workers together three times or more: if the processes ran out of memory, lower "+limit+
		"; if they were stopped, make them call Leave", "queue", x.Name, "tasks", tasks)
}
