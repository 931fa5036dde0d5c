package crontable

import (
	"cmp"
	"math"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// overdueAfter is longer than a node that stands by needs to take a schedule over.
const overdueAfter = 120 * second

func (e *Schedule) overdue(wall int64) bool {
	return e.active() && table.SubWall(wall, e.Next) > overdueAfter
}

// Overdue counts the schedules with a tick that is long past.
func (q *Queue) Overdue(wall int64) uint64 {
	n := uint64(q.byNext.count(0, table.SubWall(wall, overdueAfter+1), math.MaxInt))
	for _, e := range q.registered {
		if e.overdue(wall) {
			n++
		}
	}
	return n
}

// StoredLen returns the number of stored schedules.
func (q *Queue) StoredLen() uint64 { return uint64(len(q.stored)) }

// Registered lists the registered schedules by name.
func (q *Queue) Registered(wall int64, stateOf StateOf) (all []command.CronState) {
	for _, name := range table.SortedKeys(q.registered) {
		all = append(all, q.registered[name].state(wall, stateOf))
	}
	return all
}

// Stored answers QueryStoredCrons.
func (q *Queue) Stored(query *command.Query, wall int64, stateOf StateOf) (page command.CronList) {
	from, found := q.stored.search(query.After)
	if found && query.N != 1 {
		from++
	}
	rest := q.stored[from:]
	if most := int(min(cmp.Or(query.Limit, table.MaxPage), table.MaxPage)); len(rest) > most {
		rest, page.After = rest[:most], rest[most-1].name
	}
	for _, e := range rest {
		page.Crons = append(page.Crons, e.state(wall, stateOf))
	}
	return page
}

func (e *Schedule) state(wall int64, stateOf StateOf) command.CronState {
	s := command.CronState{
		Name: e.name, Schedule: e.Text, Last: e.Last, Stamp: e.Stamp(), Overdue: e.overdue(wall),
		CronStatus: e.CronStatus, LastRun: e.lastEndedRun(stateOf),
	}
	if e.stored != nil {
		s.FairKey = e.stored.Task.FairKey
	}
	return s
}
