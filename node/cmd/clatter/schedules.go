package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/inspect"
)

func init() { register(schedulesCommand) }

func schedulesCommand(a *app) *cobra.Command {
	return listByDefault(&cobra.Command{Use: "schedules", Aliases: []string{"schedule"}, Short: "List, store, pause, run and remove schedules"},
		schedulesListCommand(a, "list"), schedulesPutCommand(a), schedulesRunsCommand(a), schedulesPauseCommand(a), schedulesResumeCommand(a),
		schedulesRunCommand(a), schedulesRemoveCommand(a, "remove"))
}

func scheduleNames(ctx context.Context, n *node.Node, args []string, _ string) (names []string) {
	all, _ := inspect.New(n).Schedules(ctx, args[0])
	for _, s := range all {
		names = append(names, s.Name)
	}
	return names
}

// schedulesTable shows the kind and the last outcome only on a terminal, because scripts read the state as a row's last field.
func (a *app) schedulesTable(all []inspect.Schedule) *table {
	columns := []string{"QUEUE", "NAME", "SCHEDULE", "LAST TICK", "NEXT TICK", "STATE"}
	if isTerminal(a.stdout) {
		columns = append(columns, "KIND", "LAST OUTCOME")
	}
	t := newTable(columns...)
	t.empty = "No schedules."

	for _, s := range all {
		state := cell{text: "active"}
		if s.Paused {
			state = cell{"paused", yellow}
		} else if s.Overdue {
			state = cell{"overdue", red}
		}
		outcome := stateCell(s.LastRun.State)
		if s.FailingRuns > 0 {
			outcome = cell{countOf(s.FailingRuns, "run") + " failing", red}
		}

		kind := "registered"
		if s.Stored {
			kind = "stored"
		}

		row := []any{s.Queue, s.Name, s.Schedule, s.LastTick, s.NextTick, state, kind, outcome}
		t.add(row[:len(columns)]...)
	}
	return t
}

// printSchedules is print for tables that end with that of the schedules. It then names those that are failing.
func (a *app) printSchedules(value any, all []inspect.Schedule, before ...*table) error {
	err := a.print(value, append(before, a.schedulesTable(all))...)
	if err != nil || a.wantsJSON() {
		return err
	}

	for _, s := range all {
		why := "its last finished run is dead"
		if s.FailingRuns > 0 {
			why = countOf(s.FailingRuns, "run") + " unfinished after a failed attempt"
		} else if s.LastRun.State != "dead" {
			continue
		}
		a.note("Schedule %s of %s is failing (%s): see 'clatter schedules runs'.",
			display.Quote(s.Name), display.Quote(s.Queue), why)
	}
	return nil
}

func schedulesListCommand(a *app, name string) *cobra.Command {
	return &cobra.Command{
		Use: name + " [QUEUE]", Short: "List the schedules of one queue or of all",
		Long: `List the schedules of one queue or of all.

KIND is "stored" for a schedule that the cluster ticks by itself ("stored" in JSON), and
"registered" for one that a program must run. LAST OUTCOME is the state of the newest run
that has finished ("last_run"), or the number of later runs that are failing ("failing_runs").
Both columns appear only on a terminal, so that STATE is the last field for scripts. A note on
standard error names each schedule with failing runs or a dead last run.

"queues show" has the same table, with at most 1000 of the stored schedules.`,
		Args: optionalFilter, ValidArgsFunction: a.completeFirst(queueNames),
		RunE: a.online(a.onQueue(func(ctx context.Context, in *inspect.Inspector, args []string) error {
			all, err := in.Schedules(ctx, optionalArg(args))
			if err != nil {
				return err
			}
			return a.printSchedules(all, all)
		})),
	}
}

func schedulesRemoveCommand(a *app, name string) *cobra.Command {
	return &cobra.Command{
		Use: name + " QUEUE NAME", Short: "Remove a schedule until it is registered or stored again",
		Args: argCount(2, 2), ValidArgsFunction: a.completeArgs(queueNames, scheduleNames),
		RunE: a.streaming(a.onQueue(func(ctx context.Context, in *inspect.Inspector, args []string) error {
			what := fmt.Sprintf("schedule %s of %s", display.Quote(args[1]), display.Quote(args[0]))
			if err := a.confirm(ctx, "Remove %s", what); err != nil {
				return err
			}
			ctx, cancel := a.bounded(ctx)
			defer cancel()
			if err := in.RemoveSchedule(ctx, args[0], args[1]); err != nil {
				return err
			}
			return a.printLine(map[string]string{"queue": args[0], "name": args[1]}, "Removed %s.", what)
		})),
	}
}

func schedulesPauseCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "pause QUEUE NAME", Short: "Skip the ticks of a schedule until it is resumed",
		Args: argCount(2, 2), ValidArgsFunction: a.completeArgs(queueNames, scheduleNames),
		RunE: a.online(a.onQueue(func(ctx context.Context, in *inspect.Inspector, args []string) error {
			if err := in.PauseSchedule(ctx, args[0], args[1]); err != nil {
				return err
			}
			return a.printLine(pauseResult{args[1], true}, "Paused schedule %s of %s.", display.Quote(args[1]), display.Quote(args[0]))
		})),
	}
}

func schedulesResumeCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "resume QUEUE NAME", Short: "Continue a paused schedule with its next tick",
		Args: argCount(2, 2), ValidArgsFunction: a.completeArgs(queueNames, scheduleNames),
		RunE: a.online(a.onQueue(func(ctx context.Context, in *inspect.Inspector, args []string) error {
			if err := in.ResumeSchedule(ctx, args[0], args[1]); err != nil {
				return err
			}
			return a.printLine(pauseResult{args[1], false}, "Resumed schedule %s of %s.", display.Quote(args[1]), display.Quote(args[0]))
		})),
	}
}

func schedulesRunCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "run-now QUEUE NAME", Aliases: []string{"run"}, Short: "Submit one extra task of a schedule and print its ID",
		Args: argCount(2, 2), ValidArgsFunction: a.completeArgs(queueNames, scheduleNames),
		RunE: a.online(a.onQueue(func(ctx context.Context, in *inspect.Inspector, args []string) error {
			id, err := in.RunSchedule(ctx, args[0], args[1])
			if err != nil {
				return err
			}
			return a.printLine(taskRef{args[0], id}, "%s", id)
		})),
	}
}
