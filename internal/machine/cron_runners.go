package machine

import (
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// runnerSilence is how long a renewal shows that its process lives. A session with a long TTL outlasts a crash, and
// must not hold a schedule for all that time.
const runnerSilence = uint64(time.Minute)

// queryRunners answers QueryRunners.
func (m *Machine) queryRunners(q *command.Query) command.Result {
	if m.ClusterVersion < version.Sixth {
		return command.Result{Code: command.Unknown}
	}
	res := m.tasks.Query(&command.Query{Kind: command.QuerySchedule, Name: q.Name, After: q.After}, m.clock, m.wall)
	var a command.CronAnswer
	if res.Code != command.OK || command.Decode(res.Body, &a) != nil {
		return command.Result{Code: command.NotFound}
	}
	alive := map[command.CronRunner]bool{}
	for _, s := range m.sessions.byID {
		process := command.CronRunner{Node: s.OpenedBy.Node, Boot: s.OpenedBy.Boot}
		renewed := s.LeaseEnd(m.clock) <= table.Later(s.Deadline, runnerSilence)
		if renewed && !s.Suspended && slices.Contains(a.Runners, process) {
			alive[process] = true
		}
	}
	a.Runners = slices.DeleteFunc(a.Runners, func(r command.CronRunner) bool { return !alive[r] })
	return command.Result{Body: command.Encode(&a)}
}
