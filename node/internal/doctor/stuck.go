package doctor

import (
	"slices"
	"strings"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/sizing"
	"github.com/clatter-go/clatter/node/internal/stuck"
)

// oncePrefix is once.Prefix.
const oncePrefix = "clatter.once/"

// checkStuck reports a cluster that does not drain at its limit on memory, and returns whether it did.
// One replica's word is enough, because another may have started too recently to know.
func (e *examination) checkStuck(memory node.LimitUsage) bool {
	i := slices.IndexFunc(e.views, func(v *nodeView) bool { return v.Stuck != nil && v.Raft.Leader != "" && v.Stuck.Limit == memory.Max })
	if i < 0 || !memory.Full {
		return false
	}
	r := e.views[i].Stuck

	var subject string
	var harmless, destructive []string
	for _, h := range r.Holders {
		harmless, destructive = append(harmless, harmlessStep(h)), append(destructive, lastResort(h))
		if subject == "" {
			subject = h.Name
		}
	}

	var steps []string
	for _, step := range slices.Concat(harmless, []string{e.raiseStep(r)}, destructive, []string{"See docs/runbooks/full-cluster.md."}) {
		if step != "" && !slices.Contains(steps, step) {
			steps = append(steps, step)
		}
	}
	e.reportOn(subject, Error, "memory_stuck", strings.Join(steps, " "),
		"The cluster is stuck: its memory_bytes of %s is full and does not drain. %s", sizing.Format(r.Limit), r)
	return true
}

// harmlessStep returns what may free the memory without a higher limit or a loss, or "".
func harmlessStep(h stuck.Holder) string {
	queue := h.Name
	if h.Kind == stuck.Saga {
		queue = sagaQueues + h.Name
	}

	switch {
	case h.Cause == stuck.Paused:
		return "If the queue may continue, run " + Command("queues resume", queue) + "."
	case h.Cause == stuck.NotStarted:
		return "Start the missing workers; " + Command("queues list") + " shows the queues that have tasks."
	case h.Kind == stuck.Saga:
		return "See what the runs wait for with " + Command("sagas list", h.Name) + "."
	case h.Cause == stuck.Unfinished:
		return "Look for errors in the workers' logs and with " + Command("tasks list", queue) + "."
	case h.Kind == stuck.DeadTasks:
		return redriveStep(h)
	case h.Kind == stuck.UniqueWindows:
		return "Wait until the Unique windows end, and give new tasks shorter ones; purging tasks does not free their keys."
	case h.Notable(h.OnceResults):
		return "Wait until the results of once.Do expire, and give new ones a shorter once.Retain than before; the default is 24 hours."
	case h.Notable(h.CallResults):
		return "The results of calls with a OnceKey or a request ID stay for the limit once_key_seconds, so shorten that or send fewer such calls."
	}
	return ""
}

// redriveStep advises on dead tasks. A redrive takes either those that have failed or those that have expired.
func redriveStep(h stuck.Holder) string {
	var steps []string
	if h.Notable(h.Bytes - h.Expired) {
		steps = append(steps, "Read the errors with "+Command("tasks list --state dead", h.Name)+
			", fix their cause, and run "+Command("tasks redrive --all", h.Name)+".")
	}
	if h.Notable(h.Expired) {
		steps = append(steps, "If the expired tasks should still run, start their workers and run "+Command("tasks redrive --expired", h.Name)+".")
	}
	return strings.Join(steps, " ")
}

// raiseStep advises a higher limit, which is harmless only if every replica has the memory for it.
func (e *examination) raiseStep(r *stuck.Report) string {
	want := sizing.RoomFor(r.Stored)
	fits, neediest := true, sizing.Process{}
	for _, v := range e.replicaViews() {
		fits = fits && v.Memory.Capacity() >= want
		neediest.NoDir, neediest.GoLimit = neediest.NoDir || v.Memory.NoDir, max(neediest.GoLimit, v.Memory.GoLimit)
	}

	step := "To make room without a loss, stop the producers"
	if _, limit := e.memoryUsage(); limit.Derived {
		return step + ", and give " + neediest.Grant(want) + ". The limit follows."
	}
	if !fits {
		step += ", give " + neediest.Grant(want) + ", plus what your program needs"
	}
	return step + ", and then run '" + sizing.SetCommand(want) + "'."
}

// lastResort returns the step that gives up data. It names only help pages, so that pasting a command deletes nothing.
func lastResort(h stuck.Holder) string {
	switch h.Kind {
	case stuck.Queue:
		return "As a last resort, delete tasks that you can submit again, as 'clatter tasks purge --help' describes."
	case stuck.DeadTasks:
		return "If the dead tasks are not needed, delete them as 'clatter tasks purge --help' describes."
	case stuck.Saga:
		return "As a last resort, undo runs as 'clatter sagas abort --help' describes."
	case stuck.FinishedRuns:
		return "Lower the saga's Retain, so that later runs are deleted sooner."
	case stuck.UniqueWindows:
		return "Only deleting the queue frees the unique keys sooner, and duplicates of its tasks are then accepted. " +
			"As a last resort, stop its workers and delete it as 'clatter queues delete --help' describes."
	case stuck.Keys:
		return deleteKeysStep(h)
	default:
		return Command("limits list") + " counts the other records."
	}
}

// deleteKeysStep is the last resort for keys, of which the results of package once are no leak.
func deleteKeysStep(h stuck.Holder) string {
	var steps []string
	if h.Notable(h.Bytes - h.OnceResults) {
		steps = append(steps, "If a program leaks keys, fix it, and delete them as 'clatter kv del --help' describes.")
	}
	if h.Notable(h.OnceResults) {
		steps = append(steps, "As a last resort, delete results under the prefix "+oncePrefix+
			" as 'clatter kv del --help' describes; a repeated call then runs its function again.")
	}
	return strings.Join(steps, " ")
}
