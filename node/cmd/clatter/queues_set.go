package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/node/internal/inspect"
)

func queuesSetCommand(a *app) *cobra.Command {
	var limits inspect.Limits
	cmd := &cobra.Command{
		Use: "set QUEUE", Short: "Override the rate or concurrency of a queue until 'queues reset'",
		Example: "  clatter queues set mail --concurrency 2 --rate 100/m\n  clatter queues set mail --rate unlimited",
		Args:    argCount(1, 1), ValidArgsFunction: a.completeFirst(queueNames),
	}
	flags := cmd.Flags()
	cmd.RunE = a.online(a.onQueue(func(ctx context.Context, in *inspect.Inspector, args []string) error {
		if err := rejectEmpty(flags, "concurrency", "concurrency-per-key", "rate", "burst"); err != nil {
			return err
		}
		if err := in.Override(ctx, args[0], limits); err != nil {
			return err
		}
		return a.printQueueLimits(ctx, in, args[0])
	}))
	flags.StringVar(&limits.Concurrency, "concurrency", "", "`number` of tasks at once in the cluster, or unlimited")
	flags.StringVar(&limits.ConcurrencyPerKey, "concurrency-per-key", "", "`number` of tasks of one fair key at once, or unlimited")
	flags.StringVar(&limits.Rate, "rate", "", "`starts/period`, such as 10/s or 100/5m, or unlimited")
	flags.StringVar(&limits.Burst, "burst", "", "`number` of starts that --rate allows at once (default those of half a second)")
	return cmd
}

func queuesResetCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "reset QUEUE", Short: "Undo 'queues set', so that the limits of the programs apply again",
		Args: argCount(1, 1), ValidArgsFunction: a.completeFirst(queueNames),
		RunE: a.online(a.onQueue(func(ctx context.Context, in *inspect.Inspector, args []string) error {
			if err := in.ResetOverrides(ctx, args[0]); err != nil {
				return err
			}
			return a.printQueueLimits(ctx, in, args[0])
		})),
	}
}

func (a *app) printQueueLimits(ctx context.Context, in *inspect.Inspector, queue string) error {
	q, err := in.Queue(ctx, queue)
	if err != nil {
		return fmt.Errorf("the limits were changed, but cannot be shown: %w", err)
	}
	facts := newTable()
	addQueueLimits(facts, &q.Settings)
	return a.print(q.Settings, facts)
}

func addQueueLimits(facts *table, s *inspect.Settings) {
	add := func(name string, n int, text string, overridden bool) {
		if n == 0 {
			text = "unlimited"
		}
		value := cell{text: text}
		if overridden {
			value = cell{text + " (overridden)", yellow}
		}
		facts.add(name, value)
	}
	add("Concurrency", s.Concurrency, fmt.Sprint(s.Concurrency), s.Overridden.Concurrency)
	add("Concurrency per key", s.ConcurrencyPerKey, fmt.Sprint(s.ConcurrencyPerKey), s.Overridden.ConcurrencyPerKey)
	add("Rate", s.RateStarts, fmt.Sprintf("%d per %v, burst %d", s.RateStarts, s.RatePer, s.RateBurst), s.Overridden.Rate)
}
