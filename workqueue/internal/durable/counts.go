package durable

import (
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/workqueue/queuetype"
)

// CountsOf converts the counts of a queue, for its Stats, for reports and for the tools. It leaves out the settings,
// the nodes and the schedules.
func CountsOf(m *command.QueueStats) queuetype.Stats {
	return queuetype.Stats{
		Ready: int(m.Ready), Scheduled: int(m.Scheduled), Waiting: int(m.Waiting), Running: int(m.Running),
		Retry: int(m.Retry), Dead: int(m.Dead), Done: int(m.Done), Succeeded: int(m.Succeeded), Failed: int(m.Failed),
		Undecodable: int(m.Undecodable), Groups: int(m.Groups), Blocked: int(m.Blocked), Throttled: int(m.Throttled),
		Expired: int(m.Expired), Paused: m.Paused,
		Oldest: time.Duration(m.Oldest), OldestRunning: time.Duration(m.OldestRunning), KeptFor: time.Duration(m.KeptFor),
	}
}
