package inspect

import (
	"slices"
	"strings"
)

// FailingStates are the states in which a task can be whose last attempt has failed.
var FailingStates = []string{"dead", "retry", "ready", "scheduled", "waiting", "running"}

// failing reports whether a task is dead, or unfinished after a failed attempt. Its state does not tell, because a
// task is "retry" only during its backoff.
func (t *Task) failing() bool {
	if t.State == "dead" || t.State == "retry" {
		return true
	}
	if !slices.Contains(FailingStates, t.State) {
		return false
	}

	last, failed := t.lastFailure()
	if !failed { // a payload that no worker can decode causes an error, but no attempt
		return t.Err != ""
	}

	// A task keeps its error when a later attempt snoozes.
	snoozed := t.State == "scheduled" && t.Started.After(last.At) && (t.Err == "" || strings.HasPrefix(t.Err, last.Err))
	return !snoozed
}

// lastFailure returns the newest failed attempt. It leaves out those before a redrive, which the task still lists.
func (t *Task) lastFailure() (last Failure, ok bool) {
	ended := t.Attempts
	if t.State == "running" {
		ended--
	}
	if ended <= 0 || len(t.Failures) == 0 {
		return Failure{}, false
	}
	return t.Failures[len(t.Failures)-1], true
}
