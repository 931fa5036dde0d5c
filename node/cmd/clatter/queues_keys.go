package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node/internal/inspect"
)

// addFairKeyFlag defines --key. An empty one is refused, because the command would then apply to the whole queue.
func addFairKeyFlag(cmd *cobra.Command, key *string, usage string) {
	cmd.Flags().StringVar(key, "key", "", usage)
	markSelectors(cmd.Flags(), "key")
	completeWith(cmd, "key") // no file names
	cmd.PreRunE = func(*cobra.Command, []string) error { return rejectEmpty(cmd.Flags(), "key") }
}

func queuesKeysCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "keys QUEUE", Short: "List the 100 fair keys that have the most unfinished and dead tasks",
		Args: argCount(1, 1), ValidArgsFunction: a.completeFirst(queueNames),
		RunE: a.online(a.onQueue(func(ctx context.Context, in *inspect.Inspector, args []string) error {
			list, err := in.FairKeys(ctx, args[0])
			if err != nil {
				return err
			}

			if list.Total > len(list.Keys) {
				a.note("These are the %d largest of %d keys. 'clatter queues show QUEUE --key KEY' shows any other.", len(list.Keys), list.Total)
			}
			return a.print(list, fairKeysTable(list.Keys...))
		})),
	}
}

func fairKeysTable(keys ...inspect.FairKey) *table {
	t := newTable("KEY", "STATE", "UNSTARTED", "RUNNING", "DEAD", "OVERRIDES")
	t.empty = "No fair key has unfinished or dead tasks, a pause or an override."
	for _, k := range keys {
		dead := cell{text: fmt.Sprint(k.Dead)}
		if k.Dead > 0 {
			dead.color = red
		}
		t.add(k.Key, fairKeyState(&k), k.Unstarted, k.Running, dead, describeKeyOverrides(k.Overrides))
	}
	return t
}

func fairKeyState(k *inspect.FairKey) cell {
	var states []string
	if k.Full {
		states = append(states, "full")
	}
	if k.Paused {
		states = append(states, "paused "+pauseEnd(k))
	}

	if len(states) == 0 {
		return cell{text: "active"}
	}
	return cell{strings.Join(states, ", "), yellow}
}

// pauseEnd says how long a paused key stays so.
func pauseEnd(k *inspect.FairKey) string {
	if k.PausedIndefinitely() {
		return "indefinitely"
	}
	return "until " + k.PausedUntil.Local().Format(time.RFC3339)
}

func describeKeyOverrides(o inspect.KeyOverrides) string {
	var parts []string
	if o.Concurrency != nil {
		parts = append(parts, "concurrency "+limitText(*o.Concurrency))
	}
	if o.Rate != nil {
		parts = append(parts, "rate "+rateText(*o.Rate))
	}
	if o.MaxReady != nil {
		parts = append(parts, "max ready "+limitText(*o.MaxReady))
	}
	return strings.Join(parts, "; ")
}

// showFairKey prints a key with the limits that are in force for it.
func (a *app) showFairKey(ctx context.Context, in *inspect.Inspector, queue, key string) error {
	k, err := in.FairKey(ctx, queue, key)
	if err != nil {
		return err
	}
	q, err := in.Queue(ctx, queue)
	if err != nil {
		return err
	}

	facts, own, all := newTable(), k.Overrides, q.Settings
	facts.add("Concurrency", limitText(ownOr(own.Concurrency, all.ConcurrencyPerKey)))
	facts.add("Rate", rateText(ownOr(own.Rate, all.RatePerKey)))
	facts.add("Max ready", limitText(ownOr(own.MaxReady, all.MaxReadyPerKey)))
	return a.print(k, fairKeysTable(k), facts)
}

func ownOr[T any](own *T, shared T) T {
	if own != nil {
		return *own
	}
	return shared
}

func (a *app) printKeyLimits(ctx context.Context, in *inspect.Inspector, queue, key string) error {
	if err := a.showFairKey(ctx, in, queue, key); err != nil {
		return fmt.Errorf("the limits were changed, but cannot be shown: %w", err)
	}
	return nil
}

// keyPauseResult is the JSON of a pause or resume with --key.
type keyPauseResult struct {
	pauseResult

	Key         string    `json:"key"`
	PausedUntil time.Time `json:"paused_until,omitzero"`
}

// pauseFairKey prints the pause that is then in force, because an earlier one may last longer.
func (a *app) pauseFairKey(ctx context.Context, in *inspect.Inspector, queue, key string, length time.Duration) error {
	if err := in.PauseKey(ctx, queue, key, length); err != nil {
		return err
	}
	k, err := in.FairKey(ctx, queue, key)
	if err != nil {
		return fmt.Errorf("the key was paused, but cannot be shown: %w", err)
	}

	if k.Unstarted+k.Running+k.Dead == 0 {
		a.note("The key has no unfinished or dead tasks; 'clatter queues keys' lists those that do.")
	}
	end := "for " + shortDuration(length) // so short that it is over
	if k.Paused {
		end = pauseEnd(&k)
	}
	result := keyPauseResult{pauseResult{queue, k.Paused}, key, k.PausedUntil}
	return a.printLine(result, "Paused key %s of %s %s.", display.Quote(key), display.Quote(queue), end)
}

func (a *app) resumeFairKey(ctx context.Context, in *inspect.Inspector, queue, key string) error {
	before, err := in.FairKey(ctx, queue, key)
	if err != nil {
		return err
	}
	if err := in.ResumeKey(ctx, queue, key); err != nil {
		return err
	}

	if !before.Paused {
		a.note("The key was not paused; 'clatter queues keys' shows those that are.")
	}
	result := keyPauseResult{Name: queue, Key: key}
	return a.printLine(result, "Resumed key %s of %s.", display.Quote(key), display.Quote(queue))
}

// deleteFairKey asks, and deletes a key. ctx does not have the deadline of --timeout.
func (a *app) deleteFairKey(ctx context.Context, in *inspect.Inspector, queue, key string) error {
	looking, cancel := a.bounded(ctx)
	k, err := in.FairKey(looking, queue, key)
	cancel()
	if err != nil {
		return err
	}

	name := fmt.Sprintf("key %s of %s", display.Quote(key), display.Quote(queue))
	unfinished, dead := countOf(k.Unstarted+k.Running, "unfinished task"), countOf(k.Dead, "dead task")
	if err := a.confirm(ctx, "Delete %s with %s, %s, and all its other tasks, schedules and limits", name, unfinished, dead); err != nil {
		return err
	}

	ctx, cancel = a.bounded(ctx)
	defer cancel()
	if err := in.DeleteKey(ctx, queue, key); err != nil {
		return err
	}
	return a.printLine(k, "Deleted %s.", name)
}
