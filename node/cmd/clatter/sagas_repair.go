package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func sagasRedriveCommand(a *app) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use: "redrive SAGA [RUN]", Short: "Let a stuck run continue, or all of them", Args: cobra.RangeArgs(1, 2),
		Example: "  clatter sagas redrive orders order-17\n  clatter sagas redrive orders --all",
		PreRunE: func(_ *cobra.Command, args []string) error {
			if all == (len(args) == 2) {
				return usageErrorf("give either the ID of a run or --all")
			}
			return nil
		},
		RunE: a.online(func(ctx context.Context, n *node.Node, args []string) error {
			if all {
				return a.redriveSagaRuns(ctx, saga.Inspect(n), args[0])
			}
			if err := saga.Inspect(n).Redrive(ctx, args[0], args[1]); err != nil {
				return sagaExit(err)
			}
			return a.printLine(sagaAction{args[0], args[1], "redrive"}, "redrove run %s of saga %s", display.Quote(args[1]), display.Quote(args[0]))
		}),
	}
	cmd.Flags().BoolVar(&all, "all", false, "redrive every stuck run of the saga; after a timeout, repeat it for the rest")
	return cmd
}

func (a *app) redriveSagaRuns(ctx context.Context, in *saga.Inspector, name string) error {
	count, err := in.RedriveAll(ctx, name)
	if err != nil {
		return sagaExit(err)
	}
	return a.printLine(struct {
		Saga   string `json:"saga"`
		Action string `json:"action"`
		Count  int    `json:"count"`
	}{name, "redrive", count}, "redrove %s of saga %s", display.Count(count, "run"), display.Quote(name))
}

func sagasSignalCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "signal SAGA RUN STEP [VALUE]", Short: "Send the signal that a step waits for", Args: cobra.RangeArgs(3, 4),
		Example: "  clatter sagas signal orders order-17 approve yes",
		RunE: a.online(func(ctx context.Context, n *node.Node, args []string) error {
			name, id, step, value := args[0], args[1], args[2], ""
			if len(args) == 4 {
				value = args[3]
			}
			if err := saga.Inspect(n).Signal(ctx, name, id, step, value); err != nil {
				return sagaExit(err)
			}
			return a.printLine(sagaAction{name, id, "signal"}, "signaled step %s in run %s of saga %s",
				display.Quote(step), display.Quote(id), display.Quote(name))
		}),
	}
}

func sagasSkipCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "skip SAGA RUN STEP", Short: "Move a run past a step without calling it", Args: cobra.ExactArgs(3),
		Long: "Move a run past the step at which it is stuck, waits or keeps retrying, " +
			"as if the call had succeeded. If the run has turned back, this skips the step's Undo.",
		RunE: a.streaming(func(ctx context.Context, n *node.Node, args []string) error {
			in, name, id, step := saga.Inspect(n), args[0], args[1], args[2]
			reading, cancel := a.bounded(ctx)
			defer cancel()
			r, err := in.Run(reading, name, id)
			if err != nil {
				return sagaExit(err)
			}

			what := "step " + display.Quote(step) + " in run " + display.Quote(id) + " of saga " + display.Quote(name)
			skip := in.Skip
			if r.Undo {
				skip, what = in.SkipUndo, "the Undo of "+what
			}
			if err := a.confirm(ctx, "Skip %s", what); err != nil {
				return err
			}

			writing, cancel := a.bounded(ctx)
			defer cancel()
			if err := skip(writing, name, id, step); err != nil {
				return sagaExit(err)
			}
			return a.printLine(sagaAction{name, id, "skip"}, "skipped %s", what)
		}),
	}
}

func sagasAbortCommand(a *app) *cobra.Command {
	var reason string
	var force bool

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
					a.warn("the run is stuck while undoing step %s, and only a redrive or a skip lets it continue", display.Quote(r.Step))
				}
				return a.printLine(sagaAction{name, id, "none"}, "run %s of saga %s has turned back already", display.Quote(id), display.Quote(name))
			}

			abort, risk := in.Abort, ""
			if force {
				abort, risk = in.ForceUndo, ", even past its point of no return"
			}
			if r.CanAbort || (force && r.Status != saga.Done) { // otherwise Abort says why not
				if err := a.confirm(ctx, "Undo run %s of saga %s from step %s%s",
					display.Quote(id), display.Quote(name), display.Quote(r.Step), risk); err != nil {
					return err
				}
			}

			writing, cancel := a.bounded(ctx)
			defer cancel()
			if err := abort(writing, name, id, reason); err != nil {
				return sagaExit(err)
			}
			return a.printLine(sagaAction{name, id, "abort"}, "aborted run %s of saga %s; its workers undo the steps", display.Quote(id), display.Quote(name))
		}),
	}

	cmd.Flags().StringVar(&reason, "reason", "", "why, as the run's error will say")
	cmd.Flags().BoolVar(&force, "force", false, "also from the final step on; the effects of steps without an Undo remain")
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
