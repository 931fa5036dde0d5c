package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/node/internal/inspect"
)

func tasksRescheduleCommand(a *app) *cobra.Command {
	var (
		delay time.Duration
		at    string
	)
	cmd := &cobra.Command{
		Use: "reschedule QUEUE ID", Short: "Move the next attempt of a task that is not running",
		Args: argCount(2, 2), ValidArgsFunction: a.completeTask("ready", "scheduled", "waiting"),
	}
	cmd.RunE = a.online(a.onQueue(func(ctx context.Context, in *inspect.Inspector, args []string) (err error) {
		due := time.Now().Add(delay)
		switch flags := cmd.Flags(); {
		case flags.Changed("at") == flags.Changed("delay") || delay < 0:
			return usageErrorf("give either --at, or a --delay that is not negative")
		case flags.Changed("at"):
			if due, err = parseStartTime(at); err != nil {
				return err
			}
		}
		if err := in.Reschedule(ctx, args[0], args[1], due); err != nil {
			return err
		}
		return a.printLine(taskRef{args[0], args[1]}, "Task %s is due at %s.", args[1], due.Format(time.RFC3339))
	}))
	cmd.Flags().DurationVar(&delay, "delay", 0, "start it when this time has passed from now")
	cmd.Flags().StringVar(&at, "at", "", "start it at this `time`, such as 2030-01-02T15:04:05Z or \"2030-01-02 15:04\" (local)")
	return cmd
}
