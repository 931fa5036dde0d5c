package stuck

import (
	"fmt"
	"strings"

	"github.com/clatter-go/clatter/internal/display"
)

// Report describes a stuck cluster. Its JSON form is part of the answer to the status call.
type Report struct {
	Limit   int64    `json:"limit_bytes"`
	Stored  int64    `json:"stored_bytes"`
	Holders []Holder `json:"holders"` // at most one of each kind and cause, the largest kind first
}

// Holder is something whose memory is not being freed.
type Holder struct {
	Kind  Kind   `json:"kind"`
	Name  string `json:"name,omitempty"` // of a queue or saga; never of a key, which the permission monitor does not show
	Bytes int64  `json:"bytes"`
	Cause Cause  `json:"cause,omitempty"` // of a Queue or Saga

	// These parts of Bytes need advice of their own.
	Expired     int64 `json:"expired_bytes,omitempty"`      // of DeadTasks, those that have missed their deadline
	OnceResults int64 `json:"once_results_bytes,omitempty"` // of Keys, the results of package once
	CallResults int64 `json:"call_results_bytes,omitempty"` // of Other, the results of calls with a OnceKey or a request ID

	// More and MoreBytes describe the smaller holders of this kind and cause.
	More      int   `json:"more,omitempty"`
	MoreBytes int64 `json:"more_bytes,omitempty"`
}

// Kind is a class of records.
type Kind string

// The kinds are also the values of a metric's label.
const (
	Queue         Kind = "queue"
	Saga          Kind = "saga"
	DeadTasks     Kind = "dead_tasks"
	FinishedRuns  Kind = "finished_runs"
	UniqueWindows Kind = "unique_windows" // the unique keys of a queue's finished tasks
	Keys          Kind = "keys"
	Other         Kind = "other"
)

// Cause says why a backlog does not shrink.
type Cause string

// The causes.
const (
	Paused     Cause = "paused"
	Unfinished Cause = "unfinished"
	NotStarted Cause = "not_started"
	Waiting    Cause = "waiting"
)

var causeTexts = map[Cause]string{
	Paused:     ", and is paused",
	Unfinished: ", and its attempts finish nothing",
	NotStarted: ", and no worker starts its tasks",
	Waiting:    ", and all its work waits for a time or an event",
}

func (h Holder) total() int64 { return h.Bytes + h.MoreBytes }

// Notable reports whether a part of the holder's bytes is large enough for a mention and for advice.
func (h Holder) Notable(part int64) bool { return part > 0 && part >= h.Bytes/8 }

// String describes the holders in whole sentences.
func (r *Report) String() string {
	var sentences []string
	for _, h := range r.Holders {
		sentences = append(sentences, h.subject()+" "+mebibytes(h.Bytes)+causeTexts[h.Cause]+".")
		if what, bytes := h.part(); h.Notable(bytes) {
			sentences = append(sentences, fmt.Sprintf("Of that, %s are %s.", mebibytes(bytes), what))
		}
		if h.MoreBytes >= smallBytes {
			sentences = append(sentences, fmt.Sprintf("Another %s are in %d more of that kind.", mebibytes(h.MoreBytes), h.More))
		}
	}
	return strings.Join(sentences, " ")
}

func (h Holder) part() (what string, bytes int64) {
	switch h.Kind {
	case DeadTasks:
		return "expired tasks", h.Expired
	case Keys:
		return "results of once.Do", h.OnceResults
	default:
		return "results of calls with a OnceKey or a request ID", h.CallResults
	}
}

func (h Holder) subject() string {
	switch name := display.Quote(h.Name); h.Kind {
	case Queue:
		return "Queue " + name + " holds"
	case Saga:
		return "Saga " + name + " holds"
	case DeadTasks:
		return "The dead tasks of queue " + name + " hold"
	case FinishedRuns:
		return "The finished runs of saga " + name + " hold"
	case UniqueWindows:
		return "The unique keys of the finished tasks of queue " + name + " hold"
	case Keys:
		return "Keys hold"
	default:
		return "Other records, such as counters, locks and limiter keys, hold"
	}
}

func mebibytes(n int64) string { return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20)) }
