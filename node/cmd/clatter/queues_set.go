package main

import (
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/node/internal/inspect"
)

func queuesSetCommand(a *app) *cobra.Command {
	var limits inspect.Limits
	var key string
	cmd := &cobra.Command{
		Use: "set QUEUE", Short: "Override the limits of a queue or of one fair key until 'queues reset'",
		Long: `Override the limits of a queue or of one fair key until 'queues reset'.

The limits per key apply to each fair key of the queue. With --key they apply to that key
alone, and take precedence. Limits that you leave out stay as they are, also with --key.`,
		Example: `  clatter queues set mail --concurrency 2 --rate 100/m
  clatter queues set mail --rate unlimited
  clatter queues set mail --rate-per-key 5/s --max-ready-per-key 1000
  clatter queues set mail --key acme --rate-per-key 50/s`,
		Args: argCount(1, 1), ValidArgsFunction: a.completeFirst(queueNames),
	}
	flags := cmd.Flags()
	cmd.RunE = a.online(a.onQueue(func(ctx context.Context, in *inspect.Inspector, args []string) error {
		err := rejectEmpty(flags, "concurrency", "concurrency-per-key", "rate", "burst", "rate-per-key", "burst-per-key", "max-ready-per-key")
		if err != nil {
			return err
		}

		if key == "" {
			if err := in.Override(ctx, args[0], limits); err != nil {
				return err
			}
			return a.printQueueLimits(ctx, in, args[0])
		}

		for _, name := range []string{"concurrency", "rate", "burst"} {
			if flags.Changed(name) {
				return usageErrorf("--%s limits the whole queue: with --key, use --%[1]s-per-key", name)
			}
		}
		if err := in.OverrideKey(ctx, args[0], key, limits); err != nil {
			return err
		}
		return a.printKeyLimits(ctx, in, args[0], key)
	}))
	flags.StringVar(&limits.Concurrency, "concurrency", "", "`number` of tasks at once in the cluster, or unlimited")
	flags.StringVar(&limits.ConcurrencyPerKey, "concurrency-per-key", "", "`number` of tasks of one fair key at once, or unlimited")
	flags.StringVar(&limits.Rate, "rate", "", "`starts/period`, such as 10/s or 100/5m, or unlimited")
	flags.StringVar(&limits.Burst, "burst", "", "`number` of starts that --rate allows at once (default those of half a second)")
	flags.StringVar(&limits.RatePerKey, "rate-per-key", "", "`starts/period` of one fair key, or unlimited")
	flags.StringVar(&limits.BurstPerKey, "burst-per-key", "", "`number` of starts that --rate-per-key allows at once (default those of half a second)")
	flags.StringVar(&limits.MaxReadyPerKey, "max-ready-per-key", "", "`number` of unstarted tasks of one fair key, or unlimited")
	addFairKeyFlag(cmd, &key, "change the limits of only this fair `key`")
	return cmd
}

func queuesResetCommand(a *app) *cobra.Command {
	var key string
	cmd := &cobra.Command{
		Use: "reset QUEUE", Short: "Undo 'queues set', so that the limits of the programs apply again",
		Args: argCount(1, 1), ValidArgsFunction: a.completeFirst(queueNames),
		RunE: a.online(a.onQueue(func(ctx context.Context, in *inspect.Inspector, args []string) error {
			if key != "" {
				if err := in.ResetKey(ctx, args[0], key); err != nil {
					return err
				}
				return a.printKeyLimits(ctx, in, args[0], key)
			}

			if err := in.ResetOverrides(ctx, args[0]); err != nil {
				return err
			}
			return a.printQueueLimits(ctx, in, args[0])
		})),
	}
	addFairKeyFlag(cmd, &key, "remove the limits that this fair `key` has of its own; without it, those of single keys stay")
	return cmd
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
	add := func(name, text string, overridden bool) {
		value := cell{text: text}
		if overridden {
			value = cell{text + " (overridden)", yellow}
		}
		facts.add(name, value)
	}
	add("Concurrency", limitText(s.Concurrency), s.Overridden.Concurrency)
	add("Concurrency per key", limitText(s.ConcurrencyPerKey), s.Overridden.ConcurrencyPerKey)
	add("Rate", rateText(inspect.Rate{Starts: s.RateStarts, Per: s.RatePer, Burst: s.RateBurst}), s.Overridden.Rate)
	add("Rate per key", rateText(s.RatePerKey), s.Overridden.RatePerKey)
	add("Max ready per key", limitText(s.MaxReadyPerKey), s.Overridden.MaxReadyPerKey)
}

func limitText(n int) string {
	if n == 0 {
		return "unlimited"
	}
	return strconv.Itoa(n)
}

func rateText(r inspect.Rate) string {
	if r.Starts == 0 {
		return "unlimited"
	}
	return fmt.Sprintf("%d per %v, burst %d", r.Starts, r.Per, r.Burst)
}
