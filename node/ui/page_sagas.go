package ui

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/workqueue/saga"
)

const (
	listedSagas    = 20 // each costs two reads
	redrivesAtOnce = 64 // so that they share commits
)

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

// sagaRuns lists the runs of a saga by status, or all whose IDs begin with the parameter "id".
func (d *dashboard) sagaRuns(ctx context.Context, r request) (any, error) {
	if err := d.needLeader(ctx, "the runs"); err != nil {
		return nil, err
	}

	name, id, page := r.Get("name"), strings.TrimSpace(r.Get("id")), saga.Page{After: r.Get("after"), Limit: pageSize}
	var runs []saga.RunInfo
	var next string
	var err error
	switch status := r.Get("status"); {
	case id != "":
		runs, next, err = d.findRuns(ctx, name, id, page.After, unfinishedRuns, finishedRuns)
	case status == "finished":
		runs, next, err = d.findRuns(ctx, name, "", page.After, finishedRuns)
	case status == "stuck":
		runs, next, err = saga.Inspect(d.node).Stuck(ctx, name, page)
	default:
		runs, next, err = saga.Inspect(d.node).Unfinished(ctx, name, page)
	}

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

// redriveSagaRuns redrives those of the named runs that are still stuck.
func (d *dashboard) redriveSagaRuns(ctx context.Context, a arguments) (string, error) {
	if len(a.Runs) == 0 {
		return "", fmt.Errorf("%w: the action names no runs; reload the page", consensus.ErrInvalid)
	}

	n := 0
	var failure error
	for batch := range slices.Chunk(a.Runs, redrivesAtOnce) {
		results := make([]error, len(batch))
		var sent sync.WaitGroup
		for i, id := range batch {
			sent.Go(func() { results[i] = saga.Inspect(d.node).Redrive(ctx, a.Name, id) })
		}
		sent.Wait()

		for _, err := range results {
			if err == nil {
				n++
			} else if !errors.Is(err, saga.ErrNotStuck) && !errors.Is(err, saga.ErrNotFound) && !errors.Is(err, saga.ErrDamaged) {
				failure = err
			}
		}
		if failure != nil {
			return "", fmt.Errorf("after %s: %w", display.Count(n, "run"), failure)
		}
	}

	message := fmt.Sprintf("Redrove %s of saga %s", display.Count(n, "run"), a.Name)
	if n < len(a.Runs) {
		message += fmt.Sprintf(". Skipped %d: no longer stuck, or damaged", len(a.Runs)-n)
	}
	return message, nil
}

func (d *dashboard) forceSagaUndo(ctx context.Context, a arguments) (string, error) {
	return fmt.Sprintf("Forced run %s of saga %s to turn back", a.ID, a.Name), saga.Inspect(d.node).ForceUndo(ctx, a.Name, a.ID, a.reason())
}

func (d *dashboard) skipSagaStep(ctx context.Context, a arguments) (string, error) {
	skip, what := saga.Inspect(d.node).Skip, "step"
	if a.Undo {
		skip, what = saga.Inspect(d.node).SkipUndo, "the Undo of step"
	}
	return fmt.Sprintf("Skipped %s %s in run %s of saga %s", what, a.Step, a.ID, a.Name), skip(ctx, a.Name, a.ID, a.Step)
}

func (d *dashboard) signalSaga(ctx context.Context, a arguments) (string, error) {
	return fmt.Sprintf("Signaled step %s in run %s of saga %s", a.Step, a.ID, a.Name), saga.Inspect(d.node).Signal(ctx, a.Name, a.ID, a.Step, a.Signal)
}
