package machine

import "github.com/clatter-go/clatter/internal/command"

// someNames is the most of each kind that a Summary lists. It may be asked for every second, by each
// page and collector that somebody has open.
const someNames = 100

// summary answers QuerySummary.
func (m *Machine) summary(q *command.Query) command.Result {
	most := someNames
	if q.Limit > 0 && q.Limit < someNames {
		most = int(q.Limit)
	}
	all := command.Summary{Clock: m.clock, Sessions: uint64(len(m.sessions.byID)), Queues: uint64(m.tasks.Len())}
	all.Names = m.locks.Summary(m.clock, most)
	for _, s := range m.sessions.deadlines.Smallest(most) {
		all.Nearest = append(all.Nearest, s.info(m.clock))
	}
	all.Busiest = m.tasks.Busiest(most, m.clock, m.wall)
	all.Wall = m.wallClock()
	all.Bounds, all.MemoryDerived = m.boundUsage(), m.memoryDerived
	return command.Result{Rev: m.LastRev, Body: command.Encode(&all)}
}

// vacancies answers QueryVacancies.
func (m *Machine) vacancies(after string) command.Result {
	r := m.locks.Vacancies(after, m.clock)
	if len(m.sessions.byID) == 0 {
		r.N = uint64(m.wallClock().Time)
	}
	return r
}
