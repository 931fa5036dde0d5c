package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/node/internal/setting"
	"github.com/clatter-go/clatter/workqueue"
)

func init() { register(queuesCommand) }

func queuesCommand(a *app) *cobra.Command {
	return listByDefault(&cobra.Command{
		Use: "queues", Aliases: []string{"queue"},
		Short: "List, pause, throttle and delete durable queues and their schedules",
	},
		queuesListCommand(a), queuesShowCommand(a), queuesPauseCommand(a), queuesResumeCommand(a), queuesDeleteCommand(a),
		queuesSetCommand(a), queuesResetCommand(a), queuesKeysCommand(a),
		schedulesListCommand(a, "schedules"), schedulesRemoveCommand(a, "unschedule"))
}

// queueAction is the body of a command whose first argument, if any, names a queue.
type queueAction func(ctx context.Context, in *inspect.Inspector, args []string) error

// onQueue adapts do for app.online or app.streaming, and gives its errors their exit codes.
func (a *app) onQueue(do queueAction) action {
	return func(ctx context.Context, n *node.Node, args []string) error {
		err := do(ctx, inspect.New(n), args)
		switch {
		case errors.Is(err, workqueue.ErrNoQueue):
			ctx, cancel := a.bounded(ctx)
			defer cancel()
			if similar := setting.Closest(optionalArg(args), queueNames(ctx, n, nil, "")); similar != "" {
				err = fmt.Errorf("%w; did you mean %s?", err, display.Quote(similar))
			}
			return withExit(exitNotFound, err)
		case errors.Is(err, workqueue.ErrNotFound), errors.Is(err, inspect.ErrNoSchedule):
			return withExit(exitNotFound, err)
		case errors.Is(err, workqueue.ErrInUse), errors.Is(err, workqueue.ErrDuplicate), errors.Is(err, workqueue.ErrFull),
			errors.Is(err, workqueue.ErrStarted), errors.Is(err, workqueue.ErrGroupEnded):
			return withExit(exitConflict, err)
		case errors.Is(err, workqueue.ErrNoRunner):
			return withExit(exitUnavailable, err)
		}
		return err
	}
}

func queueNames(ctx context.Context, n *node.Node, _ []string, prefix string) (names []string) {
	all, _ := inspect.New(n).Queues(ctx, prefix)
	for _, q := range all {
		names = append(names, q.Name)
	}
	return names
}

func unfinishedTasks(q *inspect.Queue) int {
	return q.Ready + q.Scheduled + q.Waiting + q.Running + q.Retry
}

func queuesTable(queues ...inspect.Queue) *table {
	t := newTable("NAME", "STATE", "READY", "RUNNING", "SCHEDULED", "WAITING", "RETRY", "DEAD", "DONE", "WORKERS", "OLDEST")
	t.empty = "No durable queues."
	for _, q := range queues {
		state, dead, oldest := cell{text: "active"}, cell{text: fmt.Sprint(q.Dead)}, ""
		if q.Paused {
			state = cell{"paused", yellow}
		} else if q.Workers == 0 && q.Ready > 0 {
			state = cell{"no workers", yellow}
		}
		if q.Dead > 0 {
			dead.color = red
		}
		if q.Oldest > 0 {
			oldest = shortDuration(q.Oldest)
		}
		t.add(q.Name, state, q.Ready, q.Running, q.Scheduled, q.Waiting, q.Retry, dead, q.Done, q.Workers, oldest)
	}
	return t
}

func queuesListCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "list [PREFIX]", Aliases: []string{"ls"}, Short: "List durable queues",
		Args: optionalFilter, ValidArgsFunction: a.completeFirst(queueNames),
		RunE: a.online(a.onQueue(func(ctx context.Context, in *inspect.Inspector, args []string) error {
			all, err := in.Queues(ctx, optionalArg(args))
			if err != nil {
				return err
			}
			return a.print(all, queuesTable(all...))
		})),
	}
}

func queuesShowCommand(a *app) *cobra.Command {
	var key string
	cmd := &cobra.Command{
		Use: "show QUEUE", Short: "Show a queue with its settings, workers and schedules",
		Args: argCount(1, 1), ValidArgsFunction: a.completeFirst(queueNames),
		RunE: a.online(a.onQueue(func(ctx context.Context, in *inspect.Inspector, args []string) error {
			if key != "" {
				return a.showFairKey(ctx, in, args[0], key)
			}

			q, err := in.Queue(ctx, args[0])
			if err != nil {
				return err
			}

			facts, s := newTable(), q.Settings
			facts.add("Ever succeeded", q.Succeeded)
			facts.add("Ever failed", q.Failed)
			if q.Undecodable > 0 {
				facts.add("Undecodable", cell{fmt.Sprint(q.Undecodable), red})
			}
			addIfSet(facts, "Throttled", q.Throttled)
			addIfSet(facts, "Expired", q.Expired)
			addIfSet(facts, "Oldest attempt", q.OldestRunning)
			facts.add("Max ready", s.MaxReady)
			addQueueLimits(facts, &s)
			addIfSet(facts, "Max attempts", s.MaxAttempts)
			addIfSet(facts, "Timeout", s.Timeout)
			facts.add("Retention", s.Retention)
			addIfSet(facts, "Cut by a limit to", q.KeptFor)
			facts.add("Dead retention", s.DeadRetention)

			workers := newTable("WORKER", "RUNNING", "WANTS")
			workers.empty = "No workers."
			for _, w := range q.Nodes {
				workers.add(w.Node, w.Running, w.Wants)
			}

			return a.printSchedules(q, q.Crons, queuesTable(q.Queue), facts, workers)
		})),
	}
	addFairKeyFlag(cmd, &key, "show this fair `key` instead, with the limits that apply to it")
	return cmd
}

type pauseResult struct {
	Name   string `json:"name"`
	Paused bool   `json:"paused"`
}

func queuesPauseCommand(a *app) *cobra.Command {
	var key string
	var length time.Duration
	cmd := &cobra.Command{
		Use: "pause QUEUE", Short: "Start no further task; those that workers have go on",
		Args: argCount(1, 1), ValidArgsFunction: a.completeFirst(queueNames),
		RunE: a.online(a.onQueue(func(ctx context.Context, in *inspect.Inspector, args []string) error {
			switch timed := a.flags.Changed("for"); {
			case timed && key == "":
				return usageErrorf("--for needs --key: the pause of a whole queue lasts until 'queues resume'")
			case timed && length <= 0:
				return usageErrorf("--for must be above 0: leave it out to pause until 'queues resume'")
			case key != "":
				return a.pauseFairKey(ctx, in, args[0], key, cmp.Or(length, inspect.Indefinitely))
			}

			if err := in.Pause(ctx, args[0]); err != nil {
				return err
			}
			return a.printLine(pauseResult{args[0], true}, "Paused %s.", display.Quote(args[0]))
		})),
	}
	addFairKeyFlag(cmd, &key, "pause only this fair `key`")
	cmd.Flags().DurationVar(&length, "for", 0, "how long the key is paused; a longer pause stays (default indefinitely)")
	return cmd
}

func queuesResumeCommand(a *app) *cobra.Command {
	var key string
	cmd := &cobra.Command{
		Use: "resume QUEUE", Short: "End a pause",
		Args: argCount(1, 1), ValidArgsFunction: a.completeFirst(queueNames),
		RunE: a.online(a.onQueue(func(ctx context.Context, in *inspect.Inspector, args []string) error {
			if key != "" {
				return a.resumeFairKey(ctx, in, args[0], key)
			}

			if err := in.Resume(ctx, args[0]); err != nil {
				return err
			}
			return a.printLine(pauseResult{args[0], false}, "Resumed %s.", display.Quote(args[0]))
		})),
	}
	addFairKeyFlag(cmd, &key, "end the pause of this fair `key`; without it, paused keys stay so")
	return cmd
}

// hasGrown reports whether a queue has more to lose than it had.
func hasGrown(before, now *inspect.Queue) bool {
	return unfinishedTasks(now)+now.Dead > unfinishedTasks(before)+before.Dead || now.Schedules > before.Schedules
}

func queuesDeleteCommand(a *app) *cobra.Command {
	var force bool
	var key string
	cmd := &cobra.Command{
		Use: "delete QUEUE", Aliases: []string{"del", "rm"}, Short: "Delete a queue that has no workers, or one fair key",
		Args: argCount(1, 1), ValidArgsFunction: a.completeFirst(queueNames),
		RunE: a.streaming(a.onQueue(func(ctx context.Context, in *inspect.Inspector, args []string) error {
			if key != "" {
				return a.deleteFairKey(ctx, in, args[0], key)
			}

			looking, cancel := a.bounded(ctx)
			q, err := in.Queue(looking, args[0])
			cancel()
			if err != nil {
				return err
			}

			name, unfinished := display.Quote(q.Name), unfinishedTasks(&q.Queue)
			content := fmt.Sprintf("%s, %s and %s", countOf(unfinished, "unfinished task"), countOf(q.Dead, "dead task"), countOf(q.Schedules, "schedule"))
			switch {
			case q.Workers > 0:
				return fmt.Errorf("delete %s: %w: stop its %s first", name, workqueue.ErrInUse, countOf(q.Workers, "worker node"))
			case !force && unfinished+q.Dead+q.Schedules > 0:
				return fmt.Errorf("delete %s: %w: it has %s; --force deletes them too", name, workqueue.ErrInUse, content)
			}
			if err := a.confirm(ctx, "Delete queue %s with %s", name, content); err != nil {
				return err
			}

			ctx, cancel = a.bounded(ctx)
			defer cancel()
			if force && !a.yes { // the answer took time
				now, err := in.Queue(ctx, q.Name)
				if err != nil {
					return err
				}
				if hasGrown(&q.Queue, &now.Queue) {
					return withExit(exitConflict, fmt.Errorf("queue %s has got more tasks or schedules, so it was not deleted", name))
				}
			}
			if err := in.Delete(ctx, q.Name, force); err != nil {
				return err
			}
			return a.printLine(q.Queue, "Deleted queue %s.", name)
		})),
	}

	cmd.Flags().BoolVar(&force, "force", false, "also if it has unfinished tasks, dead tasks or schedules")
	addFairKeyFlag(cmd, &key, "delete only this fair `key`, with all its tasks, schedules and limits; workers may run")
	return cmd
}
