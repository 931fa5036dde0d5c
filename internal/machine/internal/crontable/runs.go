package crontable

import (
	"slices"

	"github.com/clatter-go/clatter/internal/command"
)

// From version 7 on, a schedule keeps its last runs. While the task of a run is kept, the run is open, and its
// state is read from the task. So nothing is recorded when a task changes its state, only when it is forgotten.

// maxRuns is how many runs a schedule keeps.
const maxRuns = 10

// StateOf returns the state of a task, or StateNone if it is not kept.
type StateOf func(command.TaskID) command.TaskState

// AddRun records a run. It merges consecutive skips, so that they do not push out the run that causes them.
func (e *Schedule) AddRun(run command.TickRun) {
	if len(e.runs) > 0 && run.Skipped > 0 {
		if last := &e.runs[len(e.runs)-1]; last.Skipped > 0 && last.Task == run.Task {
			last.Tick = run.Tick
			last.Skipped++
			return
		}
	}

	excess := max(len(e.runs)+1-maxRuns, 0)
	e.queue.unindexRuns(e.runs[:excess])
	e.runs = slices.Delete(e.runs, 0, excess)
	e.runs = append(slices.Grow(e.runs, maxRuns-len(e.runs)), run)
	e.queue.indexRuns(e)
}

func isOpenRun(r command.TickRun) bool {
	return r.Task != 0 && r.Skipped == 0 && r.State == command.StateNone
}

// indexRuns lets CloseRun find the open runs of a schedule.
func (q *Queue) indexRuns(e *Schedule) {
	if q.runs == nil {
		q.runs = map[command.TaskID]*Schedule{}
	}
	for _, r := range e.runs {
		if isOpenRun(r) {
			q.runs[r.Task] = e
		}
	}
}

func (q *Queue) unindexRuns(runs []command.TickRun) {
	for _, r := range runs {
		if isOpenRun(r) {
			delete(q.runs, r.Task)
		}
	}
}

// CloseRun stores the state of a task that is about to be forgotten in its run, if it has one.
func (q *Queue) CloseRun(id command.TaskID, state command.TaskState) {
	e := q.runs[id]
	if e == nil {
		return
	}

	e.Changing()
	delete(q.runs, id)
	for i, r := range e.runs {
		if isOpenRun(r) && r.Task == id {
			e.runs[i].State = state
		}
	}
}

// withState returns a run with the present state of its task.
func withState(r command.TickRun, stateOf StateOf) command.TickRun {
	if isOpenRun(r) {
		r.State = stateOf(r.Task)
	}
	return r
}

// lastEndedRun returns the newest run whose task has ended, or the zero value.
func (e *Schedule) lastEndedRun(stateOf StateOf) command.TickRun {
	for _, r := range slices.Backward(e.runs) {
		if r = withState(r, stateOf); r.State >= command.StateStopping {
			return r
		}
	}
	return command.TickRun{}
}

// Runs answers QueryCronRuns.
func (e *Schedule) Runs(stateOf StateOf) (answer command.CronRuns) {
	for _, r := range e.runs {
		answer.Runs = append(answer.Runs, withState(r, stateOf))
	}
	return answer
}
