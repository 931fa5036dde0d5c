package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func init() { register(sagasCommand) }

func sagasCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{Use: "sagas", Aliases: []string{"saga"}, Short: "List, redrive, abort and discard the runs of sagas"}
	return listByDefault(cmd, sagasListCommand(a), sagasShowCommand(a), sagasRedriveCommand(a), sagasAbortCommand(a), sagasDiscardCommand(a))
}

func sagasListCommand(a *app) *cobra.Command {
	var page saga.Page
	var stuck bool
	cmd := &cobra.Command{
		Use: "list [SAGA]", Aliases: []string{"ls"}, Short: "List the sagas, or the unfinished runs of one",
		Example: "  clatter sagas list\n  clatter sagas list orders --stuck",
		Args:    cobra.MaximumNArgs(1),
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

// sagaAction is the JSON result of redrive, abort and discard.
type sagaAction struct {
	Saga   string `json:"saga"`
	ID     string `json:"id"`
	Action string `json:"action"`
}

func sagasRedriveCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "redrive SAGA RUN", Short: "Let a stuck run continue", Args: cobra.ExactArgs(2),
		RunE: a.online(func(ctx context.Context, n *node.Node, args []string) error {
			if err := saga.Inspect(n).Redrive(ctx, args[0], args[1]); err != nil {
				return sagaExit(err)
			}
			return a.printLine(sagaAction{args[0], args[1], "redrive"}, "redrove run %s of saga %s", display.Quote(args[1]), display.Quote(args[0]))
		}),
	}
}

func sagasAbortCommand(a *app) *cobra.Command {
	var reason string
	cmd := &cobra.Command{
		Use: "abort SAGA RUN", Short: "Turn a run back and undo its steps", Args: cobra.ExactArgs(2),
		RunE: a.streaming(func(ctx context.Context, n *node.Node, args []string) error {
			in, name, id := saga.Inspect(n), args[0], args[1]
			reading, cancel := a.bounded(ctx)
			defer cancel()
			r, err := in.Run(reading, name, id)
			if err != nil {
				return sagaExit(err)
			}
			if r.Undo {
				if r.Status == saga.Stuck {
					a.warn("the run is stuck while undoing step %s, and only a redrive lets it continue", display.Quote(r.Step))
				}
				return a.printLine(sagaAction{name, id, "none"}, "run %s of saga %s has turned back already", display.Quote(id), display.Quote(name))
			}
			if r.CanAbort { // otherwise Abort says why not
				if err := a.confirm(ctx, "Undo run %s of saga %s from step %s", display.Quote(id), display.Quote(name), display.Quote(r.Step)); err != nil {
					return err
				}
			}
			writing, cancel := a.bounded(ctx)
			defer cancel()
			if err := in.Abort(writing, name, id, reason); err != nil {
				return sagaExit(err)
			}
			return a.printLine(sagaAction{name, id, "abort"}, "aborted run %s of saga %s; its workers undo the steps", display.Quote(id), display.Quote(name))
		}),
	}
	cmd.Flags().StringVar(&reason, "reason", "", "why, as the run's error will say")
	return cmd
}

func sagasDiscardCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "discard SAGA RUN", Short: "Delete a stuck run without undoing its steps", Args: cobra.ExactArgs(2),
		Long: "Delete a stuck run and its state without undoing its steps. If the saga has no worker, any unfinished run can be discarded.",
		RunE: a.streaming(func(ctx context.Context, n *node.Node, args []string) error {
			in, name, id := saga.Inspect(n), args[0], args[1]
			reading, cancel := a.bounded(ctx)
			defer cancel()
			why, err := discardReason(reading, in, name, id)
			if err != nil {
				return sagaExit(err)
			}
			if err := a.confirm(ctx, "Delete run %s of saga %s (%s) without undoing its steps", display.Quote(id), display.Quote(name), why); err != nil {
				return err
			}
			writing, cancel := a.bounded(ctx)
			defer cancel()
			if err := in.Discard(writing, name, id); err != nil {
				return sagaExit(err)
			}
			return a.printLine(sagaAction{name, id, "discard"}, "discarded run %s of saga %s", display.Quote(id), display.Quote(name))
		}),
	}
}

// discardReason says why a run can be discarded, or returns the error that Discard would.
func discardReason(ctx context.Context, in *saga.Inspector, name, id string) (string, error) {
	r, err := in.Run(ctx, name, id)
	switch {
	case errors.Is(err, saga.ErrDamaged):
		return "its record is damaged", nil
	case err != nil:
		return "", err
	case r.Status == saga.Stuck:
		return "stuck at step " + display.Quote(r.Step), nil
	case r.Status == saga.Running || r.Status == saga.Undoing:
		if s, err := in.Saga(ctx, name); err != nil || s.Workers == 0 {
			return fmt.Sprintf("%v at step %s, with no worker", r.Status, display.Quote(r.Step)), err
		}
	}
	return "", fmt.Errorf("discard run %s of saga %s: %w: it is %v", display.Quote(id), display.Quote(name), saga.ErrNotStuck, r.Status)
}

func sagaExit(err error) error {
	switch {
	case errors.Is(err, saga.ErrNotFound):
		return withExit(exitNotFound, err)
	case errors.Is(err, saga.ErrTooLate), errors.Is(err, saga.ErrNotStuck):
		return withExit(exitConflict, err)
	}
	return err
}
