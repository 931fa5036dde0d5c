package main

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/node/internal/inspect"
)

func schedulesRunsCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "runs QUEUE NAME", Short: "Show the last ten outcomes of a schedule, the oldest first",
		Long: `Show the last ten outcomes of a schedule, the oldest first, including those of run-now.

The state is that of the run's task, even if the task is no longer kept. "skipped" stands
for consecutive ticks that made no task, and shows the last of them. "restored" marks the
restore of a backup. Ticks that no node submitted, as during a pause, have no row.
A run in its backoff has the state "retry". The table has a task's error while it is kept.

With -o json, each run has a "tick", a "state", and if they apply a "task", the number of
"skipped" ticks, and "failing". A run is failing if its task is unfinished after a failed
attempt, or waits behind such a task for its order key.`,
		Example: "  clatter schedules runs mail digest",
		Args:    argCount(2, 2), ValidArgsFunction: a.completeArgs(queueNames, scheduleNames),
		RunE: a.online(a.onQueue(func(ctx context.Context, in *inspect.Inspector, args []string) error {
			runs, err := in.ScheduleRuns(ctx, args[0], args[1])
			if err != nil {
				return err
			}
			return a.print(runs, runsTable(runs, runErrors(ctx, in, args[0], runs)))
		})),
	}
}

// runErrors returns the last errors of the runs that have not succeeded, by task. It leaves out the tasks that are
// no longer kept or cannot be read.
func runErrors(ctx context.Context, in *inspect.Inspector, queue string, runs []inspect.ScheduleRun) map[string]string {
	var ids []string
	for _, r := range runs {
		if r.Task != "" && r.Skipped == 0 && r.State != "done" {
			ids = append(ids, r.Task)
		}
	}
	if len(ids) == 0 {
		return nil
	}

	page, _ := in.Tasks(ctx, queue, inspect.Search{IDs: ids})
	errs := map[string]string{}
	for _, t := range page.Tasks {
		errs[t.ID] = t.Err
	}
	return errs
}

func runsTable(runs []inspect.ScheduleRun, errs map[string]string) *table {
	t := newTable("TICK", "STATE", "TASK", "DETAIL")
	t.empty = "No runs."
	for _, r := range runs {
		task, detail := r.Task, excerpt(errs[r.Task])
		switch r.State {
		case "skipped":
			task = ""
			detail = fmt.Sprintf("%s made no task, because task %s had the unique key.", countOf(r.Skipped, "tick"), r.Task)
		case "restored":
			detail = "A backup was restored. Runs between the backup and the restore are not shown."
		}

		state := stateCell(r.State)
		if r.Failing {
			state.color = yellow
			detail = cmp.Or(detail, "Its last attempt has failed, or that of an earlier task with its order key.")
		}
		t.add(r.Tick, state, task, detail)
	}
	return t
}
