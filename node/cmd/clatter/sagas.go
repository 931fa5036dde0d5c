package main

import (
	"context"
	"encoding/json"
	"errors"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func init() { register(sagasCommand) }

func sagasCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{Use: "sagas", Aliases: []string{"saga"}, Short: "List, signal and repair the runs of sagas"}
	return listByDefault(cmd,
		sagasListCommand(a), sagasShowCommand(a), sagasSignalCommand(a),
		sagasRedriveCommand(a), sagasSkipCommand(a), sagasAbortCommand(a), sagasDiscardCommand(a))
}

func sagasListCommand(a *app) *cobra.Command {
	var page saga.Page
	var stuck bool
	cmd := &cobra.Command{
		Use: "list [SAGA]", Aliases: []string{"ls"}, Short: "List the sagas, or the unfinished runs of one",
		Example: "  clatter sagas list\n  clatter sagas list orders --stuck",
		Args:    optionalFilter,
		PreRunE: func(_ *cobra.Command, args []string) error {
			if stuck && len(args) == 0 {
				return usageErrorf("--stuck needs the name of a saga; 'clatter sagas list' counts the stuck runs of each")
			}
			return nil
		},
		RunE: a.online(func(ctx context.Context, n *node.Node, args []string) error {
			if len(args) == 0 {
				return a.listSagas(ctx, saga.Inspect(n), page)
			}
			return a.listSagaRuns(ctx, saga.Inspect(n), args[0], stuck, page)
		}),
	}
	cmd.Flags().BoolVar(&stuck, "stuck", false, "list only the runs that wait for a redrive")
	cmd.Flags().IntVar(&page.Limit, "limit", 100, "rows of one page, at most 1000")
	cmd.Flags().StringVar(&page.After, "after", "", "continue after this name or run ID")
	return cmd
}

func (a *app) listSagas(ctx context.Context, in *saga.Inspector, page saga.Page) error {
	sagas, next, err := in.Sagas(ctx, page)
	if err != nil {
		return err
	}
	t := newTable("SAGA", "ACTIVE", "STUCK", "WORKERS")
	t.empty = "No sagas."
	for _, s := range sagas {
		t.add(s.Name, s.Active, stuckSagaRuns(s), s.Workers)
	}
	return a.printPage(struct {
		Sagas []saga.Info `json:"sagas"`
		Next  string      `json:"next"`
	}{sagas, next}, next, "--after", t)
}

func stuckSagaRuns(s saga.Info) cell {
	c := cell{text: strconv.Itoa(s.Stuck)}
	if s.MoreStuck {
		c.text += "+"
	}
	if s.Stuck > 0 {
		c.color = red
	}
	return c
}

func (a *app) listSagaRuns(ctx context.Context, in *saga.Inspector, name string, stuck bool, page saga.Page) error {
	t := newTable("RUN", "STATUS", "STEP", "UPDATED", "ERROR")
	t.empty = "No unfinished runs."
	list := in.Unfinished
	if stuck {
		list, t.empty = in.Stuck, "No stuck runs."
	}
	runs, next, err := list(ctx, name, page)
	if err != nil {
		return sagaExit(err)
	}
	if s, err := in.Saga(ctx, name); err == nil && s.Workers == 0 && s.Active > 0 {
		a.warn("saga %s has no worker, so its runs wait; check the name that the program gives to saga.Open", display.Quote(name))
	}
	for _, r := range runs {
		t.add(r.ID, sagaStatus(r.Status), r.Step, r.Updated, r.Err)
	}
	return a.printPage(struct {
		Runs []saga.RunInfo `json:"runs"`
		Next string         `json:"next"`
	}{runs, next}, next, "--after", t)
}

func sagaStatus(s saga.Status) cell {
	colors := map[saga.Status]color{saga.Done: green, saga.Undoing: yellow, saga.Undone: yellow, saga.Stuck: red}
	return cell{s.String(), colors[s]}
}

func sagasShowCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "show SAGA RUN", Short: "Show a run with its state", Args: cobra.ExactArgs(2),
		RunE: a.online(func(ctx context.Context, n *node.Node, args []string) error {
			r, err := saga.Inspect(n).Run(ctx, args[0], args[1])
			if err != nil {
				return sagaExit(err)
			}

			state := inspect.ToJSON(r.State)
			t := newTable()
			t.add("Saga", r.Saga)
			t.add("Run", r.ID)
			t.add("Status", sagaStatus(r.Status))
			t.add("Steps", r.Steps)
			t.add("Final step", r.Final)
			if r.Undo {
				t.add("Undo step", r.Step)
			} else {
				t.add("Step", r.Step)
			}
			if r.AwaitsSignal {
				t.add("Waits for", "a signal")
			}
			t.add("Waits until", r.WaitsUntil)
			t.add("Deadline", r.Deadline)
			t.add("Skipped", r.Skipped)
			t.add("Failed attempts", r.Failures)
			t.add("Error", r.Err)
			t.add("Started", r.Started)
			t.add("Updated", r.Updated)
			t.add("State", string(state))

			return a.print(struct {
				saga.RunInfo
				State json.RawMessage `json:"state"`
			}{r, state}, t)
		}),
	}
}

// sagaAction is the JSON result of a command that changes one run.
type sagaAction struct {
	Saga   string `json:"saga"`
	ID     string `json:"id"`
	Action string `json:"action"`
}

func sagaExit(err error) error {
	switch {
	case errors.Is(err, saga.ErrNotFound):
		return withExit(exitNotFound, err)
	case errors.Is(err, saga.ErrTooLate), errors.Is(err, saga.ErrNotStuck), errors.Is(err, saga.ErrNotWaiting), errors.Is(err, consensus.ErrKeyTaken):
		return withExit(exitConflict, err)
	}
	return err
}
