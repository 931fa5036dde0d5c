package queuetype

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/display"
)

// WaitReason is why a task is not running.
type WaitReason string

// The reasons, with the fields of [Waiting] that they set. If several apply, the first one is given.
const (
	WaitOrderKey       WaitReason = "order_key"       // Key; Tasks has the task of that key whose turn it is
	WaitGroup          WaitReason = "group"           // its group is open or has unfinished members
	WaitDependency     WaitReason = "dependency"      // Tasks: those of its After that have not finished
	WaitCommit         WaitReason = "commit"          // the two-phase commit that submitted it is not complete
	WaitDelay          WaitReason = "delay"           // Until: the end of its Delay, At or Snooze
	WaitRetry          WaitReason = "retry"           // Until: its next attempt
	WaitPaused         WaitReason = "paused"          // the queue is paused; or Key, until Until unless that is zero
	WaitAffinity       WaitReason = "affinity"        // Labels: no worker has them all
	WaitUndecodable    WaitReason = "undecodable"     // no worker can decode its payload; TaskInfo.Err says why
	WaitNoWorker       WaitReason = "no_worker"       // no node works at the queue
	WaitKeyConcurrency WaitReason = "key_concurrency" // Key: its FairKey; Limit: ConcurrencyPerKey
	WaitConcurrency    WaitReason = "concurrency"     // Limit: Concurrency
	WaitRestore        WaitReason = "restore"         // Until: the leases from before a restore have ended
	WaitRate           WaitReason = "rate"            // Until: the queue, or Key if that is set, may start its next task
	WaitSuspect        WaitReason = "suspect"         // it may have crashed its workers; if Until is set, it is dead then unless one returns
	WaitBusy           WaitReason = "busy"            // the workers that could run it are busy
)

// Waiting says why a task is not running. Its Reason is empty if the task runs or has finished.
type Waiting struct {
	Reason WaitReason
	Key    string
	Tasks  []TaskID
	Labels map[string]string
	Limit  int
	Until  time.Time
}

// String returns the reason with its details, such as "concurrency: limit 4".
func (w Waiting) String() string {
	var details []string
	if w.Key != "" {
		details = append(details, "key "+display.Quote(w.Key))
	}
	if len(w.Tasks) > 0 {
		details = append(details, fmt.Sprint("tasks ", w.Tasks))
	}
	if len(w.Labels) > 0 {
		var labels []string
		for k, v := range w.Labels {
			labels = append(labels, k+"="+v)
		}
		slices.Sort(labels)
		details = append(details, fmt.Sprintf("labels %q", labels))
	}
	if w.Limit > 0 {
		details = append(details, fmt.Sprint("limit ", w.Limit))
	}
	if !w.Until.IsZero() {
		details = append(details, "until "+w.Until.Format(time.RFC3339))
	}
	if len(details) == 0 {
		return string(w.Reason)
	}
	return string(w.Reason) + ": " + strings.Join(details, ", ")
}
