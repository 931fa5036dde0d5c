package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/telemetry/audit"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/node/internal/inside"
	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/workqueue"
)

// submitFlags are the options of a task.
type submitFlags struct {
	delay, uniqueFor, attemptTimeout       time.Duration
	priority, maxAttempts                  int
	at, orderKey, unique, fairKey, onceKey string
	after                                  []string
}

func (f *submitFlags) add(flags *pflag.FlagSet) {
	flags.DurationVar(&f.delay, "delay", 0, "do not start it before this time has passed")
	flags.StringVar(&f.at, "at", "", "do not start it before this `time`, such as 2030-01-02T15:04:05Z or \"2030-01-02 15:04\" (local)")
	flags.StringVar(&f.unique, "unique", "", "exit with 5 if an unfinished task has this `key`")
	flags.DurationVar(&f.uniqueFor, "unique-for", 0, "keep the --unique key for this time instead")
	flags.StringVar(&f.onceKey, "once-key", "", "`name` of this submit, so that repeating it within an hour adds no task")
	listFlag(flags, &f.after, "after", "start only when the tasks with these `IDs` are done")
	markSelectors(flags, "unique", "once-key")
	f.addRepeatable(flags)
}

// addRepeatable adds the flags that mean the same for the tasks of a schedule.
func (f *submitFlags) addRepeatable(flags *pflag.FlagSet) {
	flags.IntVar(&f.priority, "priority", 0, "0 to 9; higher goes first")
	flags.IntVar(&f.maxAttempts, "max-attempts", 0, "failed attempts until it is dead (default the worker's)")
	flags.DurationVar(&f.attemptTimeout, "attempt-timeout", 0, "time for each attempt (default the worker's)")
	flags.StringVar(&f.orderKey, "order-key", "", "run tasks with this `key` one at a time, in order")
	flags.StringVar(&f.fairKey, "fair-key", "", "take turns with tasks of any other `key`")
	markSelectors(flags, "order-key", "fair-key")
}

func (f *submitFlags) options(flags *pflag.FlagSet) (opts []workqueue.TaskOption, err error) {
	if err := rejectEmpty(flags, "order-key", "fair-key", "unique", "once-key", "after"); err != nil {
		return nil, err
	}
	if flags.Changed("unique-for") && f.unique == "" {
		return nil, usageErrorf("--unique-for needs --unique")
	}
	var at time.Time
	if flags.Changed("at") {
		if at, err = parseStartTime(f.at); err != nil {
			return nil, err
		}
	}
	for name, option := range map[string]workqueue.TaskOption{
		"delay": workqueue.Delay(f.delay), "at": workqueue.At(at), "priority": workqueue.Priority(f.priority),
		"max-attempts": workqueue.MaxAttempts(f.maxAttempts), "attempt-timeout": workqueue.Timeout(f.attemptTimeout),
		"order-key": workqueue.OrderKey(f.orderKey), "fair-key": workqueue.FairKey(f.fairKey), "unique": workqueue.Unique(f.unique, f.uniqueFor),
		"once-key": workqueue.OnceKey(f.onceKey), "after": workqueue.After(taskIDs(f.after)...),
	} {
		if flags.Changed(name) {
			opts = append(opts, option)
		}
	}
	return opts, nil
}

func parseStartTime(text string) (time.Time, error) {
	for _, layout := range []string{
		time.RFC3339, "2006-01-02 15:04:05Z07:00", "2006-01-02T15:04:05", time.DateTime,
		"2006-01-02T15:04", "2006-01-02 15:04", time.DateOnly,
	} {
		if t, err := time.ParseInLocation(layout, text, time.Local); err == nil {
			return t, nil
		}
	}
	return time.Time{}, usageErrorf(`--at %s: use a time such as 2030-01-02T15:04:05Z, or "2030-01-02 15:04" in local time`, display.Quote(text))
}

func taskIDs(texts []string) (ids []workqueue.TaskID) {
	for _, text := range texts {
		ids = append(ids, workqueue.TaskID(text))
	}
	return ids
}

// taskRef names a task in JSON.
type taskRef struct {
	Queue string `json:"queue"`
	ID    string `json:"id"`
}

func tasksSubmitCommand(a *app) *cobra.Command {
	var (
		options      submitFlags
		file         string
		create, wait bool
		printed      bool
	)

	cmd := &cobra.Command{
		Use: "submit QUEUE [JSON]", Short: "Submit a task and print its ID",
		Long: `Submit a task and print its ID. Without JSON, or with "-", the payload is read from
standard input. A Go worker reads it with encoding/json, as one from the API. To submit a
Go payload in the form that 'clatter tasks show' prints, add --msgpack.
A task with an unknown key or a value of the wrong type does not run: it waits, and
--wait and 'clatter tasks show' name the field.`,
		Example: `  clatter tasks submit mail '{"To": "ops@example.com"}' --delay 10m`,
		Args:    argCount(1, 2), ValidArgsFunction: a.completeFirst(queueNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			opts, err := options.options(cmd.Flags())
			if err != nil {
				return err
			}

			payload, err := a.readTaskPayload(cmd.Context(), args[1:], file)
			if err != nil {
				return err
			}

			return a.streaming(a.onQueue(func(ctx context.Context, in *inspect.Inspector, _ []string) error {
				submitting, cancel := a.bounded(ctx)
				submit := in.Submit
				if printed {
					submit = in.SubmitPrinted
				}
				id, err := submit(submitting, args[0], payload, create, opts...)
				cancel()
				if err == nil {
					inside.Audit(ctx, a.node, audit.Submit, args[0])
				}

				switch {
				case errors.Is(err, workqueue.ErrNoQueue):
					return fmt.Errorf("%w (--create creates it)", err)
				case errors.Is(err, consensus.ErrKeyTaken):
					return withExit(exitConflict, err)
				case id == "":
					return err
				case wait && err == nil:
					return a.awaitTask(ctx, in, args[0], id)
				}
				return errors.Join(err, a.printLine(taskRef{args[0], id}, "%s", id)) // of a duplicate, the earlier task
			}))(cmd, args)
		},
	}

	flags := cmd.Flags()
	options.add(flags)
	flags.StringVarP(&file, "file", "f", "", "read the payload from this `file`")
	flags.BoolVar(&printed, "msgpack", false, "read the payload as 'tasks show' prints one from Go, and store it as msgpack")
	flags.BoolVar(&create, "create", false, "create the queue if it does not exist")
	flags.BoolVar(&wait, "wait", false, "wait for the task and show it; exit with 1 if it is dead or cancelled, and with 3 after a --timeout that you set")
	cmd.MarkFlagsMutuallyExclusive("delay", "at")
	return cmd
}

// readTaskPayload returns the JSON in an argument, a file or standard input.
func (a *app) readTaskPayload(ctx context.Context, args []string, file string) ([]byte, error) {
	payload, err := a.readInput(ctx, "payload", args, file, maxJSONInput)
	if err == nil {
		payload, err = jsonText(payload)
	}
	if err == nil && string(bytes.TrimSpace(payload)) == "null" { // as jq prints for a missing key
		a.warn("the payload is null, so the handler gets the zero value of its type")
	}
	return payload, err
}

// awaitTask shows a task when it has finished. Only a --timeout that the user has set limits the wait.
func (a *app) awaitTask(ctx context.Context, in *inspect.Inspector, queue, id string) error {
	a.note("Submitted %s.", id)

	waiting, cancel := ctx, func() {}
	if a.given("timeout") {
		waiting, cancel = a.bounded(ctx)
	}
	defer cancel()

	explaining, stop := context.WithCancel(waiting)
	var explainer sync.WaitGroup
	explainer.Go(func() { a.explainWait(explaining, in, queue, id) })
	t, err := in.Wait(waiting, queue, id)
	stop()
	explainer.Wait()
	if err != nil && waiting.Err() != nil && ctx.Err() == nil {
		err = fmt.Errorf("task %s stays in the queue: %w", id, context.Cause(waiting))
		// The timeout is used up, so the lookup that explains the wait gets a short one of its own.
		looking, cancel := context.WithTimeout(ctx, min(a.timeout, briefWait))
		defer cancel()
		if t, failed := in.Task(looking, queue, id); failed == nil {
			err = fmt.Errorf("%w. %s", err, cmp.Or(whyWaiting(&t), "It is "+t.State+"."))
		}
		return withExit(exitUnavailable, err)
	}

	if err == nil {
		err = a.printTask(&t)
	}
	if err == nil && (t.State == "dead" || t.State == "cancelled") {
		err = fmt.Errorf("task %s is %s: %s", id, t.State, t.Err)
	}
	return err
}

// explainWait says why a task is not running whenever the reason changes, until ctx ends.
func (a *app) explainWait(ctx context.Context, in *inspect.Inspector, queue, id string) {
	var told workqueue.WaitReason
	for wait.Sleep(ctx, time.Second) {
		page, err := in.Tasks(ctx, queue, inspect.Search{IDs: []string{id}}) // without the payload
		if err != nil || len(page.Tasks) == 0 {
			continue
		}
		if t := &page.Tasks[0]; t.Why != "" && t.WaitReason != told {
			told = t.WaitReason
			a.note("Waiting for %s. %s", id, whyWaiting(t))
		}
	}
}

// whyWaiting is the task's reason, with a worker's error if that is the cause.
func whyWaiting(t *inspect.Task) string {
	if t.WaitReason == workqueue.WaitUndecodable && t.Err != "" {
		return t.Why + " (" + display.Text(t.Err) + ")"
	}
	return t.Why
}
