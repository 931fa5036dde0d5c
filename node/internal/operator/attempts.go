package operator

import (
	"time"

	"github.com/clatter-go/clatter/internal/telemetry/recorder"
)

// Attempts describes a node's own attempts at one queue. It shows what the cluster's state does not:
// volatile tasks, saga steps, refusals at a limit, and hung handlers whose tasks were given up.
type Attempts struct {
	Queue         string        `json:"queue"`
	Failing       uint64        `json:"failing,omitempty"` // recent failures since the last success
	OldestRunning time.Duration `json:"oldest_running_ns,omitempty"`
	Blocking      int           `json:"blocking,omitempty"` // hung handlers under a limit of 1
}

// AttemptsOf lists the queues that have failing or running attempts.
func AttemptsOf(r *recorder.Recorder) (all []Attempts) {
	for _, q := range r.Queues() {
		if a := (Attempts{q.Name, q.Failing(), q.OldestRunning(), int(q.Blocking.Load())}); a.Failing > 0 || a.Blocking > 0 || a.OldestRunning > 0 {
			all = append(all, a)
		}
	}
	return all
}
