package ui

import (
	"context"
	"fmt"

	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/workqueue/saga"
)

const listedSagas = 20 // each costs two reads

func (d *dashboard) sagas(ctx context.Context, r request) (any, error) {
	if err := d.needLeader(ctx, "sagas"); err != nil {
		return nil, err
	}
	rows, next, err := saga.Inspect(d.node).Sagas(ctx, saga.Page{After: r.Get("after"), Limit: listedSagas})
	return list[saga.Info]{Rows: rows, Next: next}, err
}

type runRow struct {
	saga.RunInfo
	State *value `json:"state,omitempty"`
}

// visibleRun hides the state, and the error text, which may quote it.
func (r request) visibleRun(run saga.RunInfo) runRow {
	if !r.readValues {
		run.Err, run.State = "", nil
	}
	return runRow{run, jsonValue(inspect.ToJSON(run.State), maxValueBytes)}
}

func (d *dashboard) sagaRuns(ctx context.Context, r request) (any, error) {
	if err := d.needLeader(ctx, "the runs"); err != nil {
		return nil, err
	}
	read := saga.Inspect(d.node).Unfinished
	if r.Get("status") == "stuck" {
		read = saga.Inspect(d.node).Stuck
	}
	runs, next, err := read(ctx, r.Get("name"), saga.Page{After: r.Get("after"), Limit: pageSize})
	v := list[runRow]{Next: next}
	for _, run := range runs {
		v.Rows = append(v.Rows, r.visibleRun(run))
	}
	return v, err
}

func (d *dashboard) sagaRun(ctx context.Context, r request) (any, error) {
	if err := d.needLeader(ctx, "the run"); err != nil {
		return nil, err
	}
	run, err := saga.Inspect(d.node).Run(ctx, r.Get("name"), r.Get("id"))
	return r.visibleRun(run), err
}

func (d *dashboard) redriveSaga(ctx context.Context, a arguments) (string, error) {
	return fmt.Sprintf("Redrove run %s of saga %s", a.ID, a.Name), saga.Inspect(d.node).Redrive(ctx, a.Name, a.ID)
}

func (d *dashboard) abortSaga(ctx context.Context, a arguments) (string, error) {
	return fmt.Sprintf("Aborted run %s of saga %s", a.ID, a.Name), saga.Inspect(d.node).Abort(ctx, a.Name, a.ID, a.reason())
}
