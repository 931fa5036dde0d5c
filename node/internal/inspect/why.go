package inspect

import (
	"fmt"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/workqueue"
)

// explain says why a task is not running. Both results are empty if it runs or has finished.
func explain(t *Task, w *command.TaskWait) (workqueue.WaitReason, string) {
	until := "the next tick of the cluster's clock"
	if w.Until != 0 {
		until = timeOf(w.Until).Format(time.RFC3339)
	}
	tasks := strings.Join(t.WaitsFor, ", ")

	switch w.Reason {
	case command.WaitOrderKey:
		return workqueue.WaitOrderKey, fmt.Sprintf("It waits behind task %s, which has the same order key %s.", tasks, display.Quote(t.OrderKey))
	case command.WaitDependency:
		return workqueue.WaitDependency, fmt.Sprintf("It waits for the tasks that it depends on: %s.", tasks)
	case command.WaitGroup:
		if t.Members != nil && t.Members.Closed {
			return workqueue.WaitGroup, fmt.Sprintf("It waits for the members of its group: %v.", t.Members)
		}
		return workqueue.WaitGroup, fmt.Sprintf("Its group is still open: %v.", t.Members)
	case command.WaitCommit:
		return workqueue.WaitCommit, "It waits for the two-phase commit that submitted it; see 'clatter twophase'."
	case command.WaitDelay:
		return workqueue.WaitDelay, fmt.Sprintf("It is delayed until %s.", until)
	case command.WaitRetry:
		return workqueue.WaitRetry, fmt.Sprintf("Attempt %d failed, and the next one is due at %s.", t.Attempts, until)
	case command.WaitPaused:
		switch {
		case !w.OfKey:
			return workqueue.WaitPaused, "The queue is paused."
		case w.Until == 0:
			return workqueue.WaitPaused, fmt.Sprintf("Its fair key %s is paused indefinitely.", display.Quote(t.FairKey))
		}
		return workqueue.WaitPaused, fmt.Sprintf("Its fair key %s is paused until %s.", display.Quote(t.FairKey), until)
	case command.WaitAffinity:
		return workqueue.WaitAffinity, fmt.Sprintf("No worker has the labels that it requires: %s.", display.Text(strings.Join(w.Labels, ", ")))
	case command.WaitUndecodable:
		return workqueue.WaitUndecodable, "No worker can decode its payload."
	case command.WaitNoWorker:
		return workqueue.WaitNoWorker, "No node has a worker for the queue."
	case command.WaitKeyCap:
		return workqueue.WaitKeyConcurrency, fmt.Sprintf("Its fair key %s is at the limit of %d running tasks per key.", display.Quote(t.FairKey), w.Limit)
	case command.WaitCap:
		return workqueue.WaitConcurrency, fmt.Sprintf("The queue is at its limit of %d running tasks.", w.Limit)
	case command.WaitRestore:
		return workqueue.WaitRestore, fmt.Sprintf("A backup was restored, and no task starts until the earlier leases end at %s.", until)
	case command.WaitRate:
		if w.OfKey {
			return workqueue.WaitRate, fmt.Sprintf("The rate limit of its fair key %s allows the next start at %s.", display.Quote(t.FairKey), until)
		}
		return workqueue.WaitRate, fmt.Sprintf("The queue's rate limit allows the next start at %s.", until)
	case command.WaitSuspect:
		if w.Until != 0 {
			return workqueue.WaitSuspect, fmt.Sprintf(
				"It may have crashed its workers. It runs again if one of those processes returns by %s, and is dead otherwise.",
				until)
		}
		return workqueue.WaitSuspect, "It has lost a worker, and each free node is first trying another task that may have caused a crash."
	case command.WaitBusy:
		return workqueue.WaitBusy, "All workers that could run it are busy."
	}
	return "", ""
}
