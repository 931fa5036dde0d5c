package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/workqueue"
)

func tasksRunCommand(a *app) *cobra.Command {
	var s taskSelection
	cmd := &cobra.Command{
		Use: "run-now QUEUE [ID...]", Aliases: []string{"run"}, Short: "End the delay or backoff of tasks",
		Example: "  clatter tasks run-now mail d1f d20\n  clatter tasks run-now mail --state retry",
		Args:    argCount(1, -1), ValidArgsFunction: a.completeTask("scheduled"),
	}
	cmd.RunE = a.streaming(a.onQueue(func(ctx context.Context, in *inspect.Inspector, args []string) error {
		if len(args) == 2 && !filtersTasks(cmd.Flags()) {
			return a.runOne(ctx, in, args[0], args[1])
		}
		if len(args) == 1 && len(s.States) == 0 && !cmd.Flags().Changed("state") {
			s.States = []string{"scheduled"}
		}
		err := s.completeUnfinished(cmd, args[1:], "ready", "scheduled", "retry", "waiting")
		if err == nil && (len(s.IDs) == 0 || s.byText()) {
			err = a.confirmSweep(ctx, in, &s, "Run", args)
		}
		if err != nil {
			return err
		}
		return a.sweep(ctx, in, &s, args, "Ended the delay of", stateChanged, in.RunAllNow)
	}))
	s.addUnfinished(cmd, "scheduled and retry")
	return cmd
}

func (a *app) runOne(ctx context.Context, in *inspect.Inspector, queue, id string) error {
	ctx, cancel := a.bounded(ctx)
	defer cancel()
	if err := in.RunNow(ctx, queue, id); err != nil {
		return err
	}
	why := ""
	if t, err := in.Task(ctx, queue, id); err == nil && t.Why != "" { // it may be finished and forgotten
		why = " " + t.Why
	}
	return a.printLine(taskRef{queue, id}, "Task %s is due.%s", id, why)
}

func tasksCancelCommand(a *app) *cobra.Command {
	var s taskSelection
	var reason string
	unfinished := []string{"ready", "scheduled", "retry", "waiting", "running"}

	cmd := &cobra.Command{
		Use: "cancel QUEUE [ID...]", Short: "Cancel unfinished tasks, including running ones",
		Example: `  clatter tasks cancel mail d1f d20
  clatter tasks cancel mail --key customer-7
  clatter tasks cancel mail --error "no such mailbox"`,
		Args: argCount(1, -1), ValidArgsFunction: a.completeTask(unfinished...),
	}

	cmd.RunE = a.streaming(a.onQueue(func(ctx context.Context, in *inspect.Inspector, args []string) error {
		if len(args) == 2 && !filtersTasks(cmd.Flags()) {
			return a.cancelOne(ctx, in, args[0], args[1], reason)
		}

		if err := s.completeUnfinished(cmd, args[1:], unfinished...); err != nil {
			return err
		}
		if err := a.confirmSweep(ctx, in, &s, "Cancel", args); err != nil {
			return err
		}

		return a.sweep(ctx, in, &s, args, "Cancelled", stateChanged, func(ctx context.Context, queue string, f workqueue.Filter) (int, error) {
			return in.CancelAll(ctx, queue, f, reason)
		})
	}))

	s.addUnfinished(cmd, "all unfinished ones")
	cmd.Flags().StringVar(&reason, "reason", operatorReason, "`text` that becomes the task's error")
	return cmd
}

func (a *app) cancelOne(ctx context.Context, in *inspect.Inspector, queue, id, reason string) error {
	looking, cancel := a.bounded(ctx)
	t, err := in.Task(looking, queue, id)
	cancel()
	if err != nil {
		return err
	}
	if err := a.confirm(ctx, "Cancel task %s of %s (%s)", id, display.Quote(queue), t.State); err != nil {
		return err
	}
	ctx, cancel = a.bounded(ctx)
	defer cancel()
	if err := in.Cancel(ctx, queue, id, reason); err != nil {
		return err
	}
	return a.printLine(taskRef{queue, id}, "Cancelled task %s.", id)
}

const stateChanged = "the state has just changed"

// taskSelection holds the flags that select the tasks to change.
type taskSelection struct {
	workqueue.Filter
	all bool

	purge, redrive bool // these changes leave some of the selected tasks alone

	counted bool         // the change may affect only the tasks in seen
	seen    inspect.Seen // see countSweep
}

// byText reports whether the selection searches errors or payloads.
func (s *taskSelection) byText() bool { return s.ErrContains != "" || s.PayloadContains != "" }

func (s *taskSelection) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.BoolVar(&s.all, "all", false, "every such task of the queue")
	flags.StringVar(&s.OrderKey, "order-key", "", "only tasks with this order `key`")
	flags.StringVar(&s.Key, "key", "", "only tasks with this order, unique or fair `key`")
	flags.StringVar((*string)(&s.Group), "group", "", "only the members of the group with this `ID`")
	flags.DurationVar(&s.Older, "older-than", 0, "only tasks submitted at least this long ago")
	flags.IntVar(&s.Limit, "limit", 0, "only this `number` of tasks, the oldest first")
	addTextFlags(cmd, &s.ErrContains, &s.PayloadContains)
	markSelectors(cmd.Flags(), "order-key", "key", "group", "older-than", "error", "payload")
}

// complete insists on a selection, so that an empty shell variable in place of the IDs does not select the whole queue.
func (s *taskSelection) complete(cmd *cobra.Command, ids []string) error {
	if len(ids) == 0 && !s.all && !filtersTasks(cmd.Flags()) {
		return usageErrorf("name the tasks by ID, select them with a flag such as --key, or use --all")
	}
	if cmd.Flags().Changed("limit") && s.Limit < 1 {
		return usageErrorf("--limit %d: use a positive number, or leave the flag out for all", s.Limit)
	}
	s.IDs = taskIDs(slices.Compact(slices.Sorted(slices.Values(ids))))
	return rejectEmpty(cmd.Flags(), "order-key", "key", "group")
}

func (s *taskSelection) addUnfinished(cmd *cobra.Command, defaultStates string) {
	s.add(cmd)
	listFlag(cmd.Flags(), &s.States, "state", "tasks in these `states` (default "+defaultStates+")")
	completeWith(cmd, "state", inspect.States...)
}

func filtersTasks(flags *pflag.FlagSet) bool {
	filters := []string{"state", "key", "order-key", "group", "older-than", "limit", "error", "payload"}
	return slices.ContainsFunc(filters, flags.Changed)
}

// completeUnfinished is complete for a command that applies to some states only.
func (s *taskSelection) completeUnfinished(cmd *cobra.Command, ids []string, states ...string) error {
	if err := rejectEmpty(cmd.Flags(), "state"); err != nil {
		return err
	}
	for _, state := range s.States {
		if !slices.Contains(states, strings.ToLower(state)) {
			return usageErrorf("--state %s: %s applies to these states: %s", display.Quote(state), cmd.Name(), strings.Join(states, ", "))
		}
	}
	if len(s.States) == 0 {
		s.States = states
	}
	return s.complete(cmd, ids)
}

// search finds the selected tasks.
func (s *taskSelection) search(ids []string, limit int) inspect.Search {
	return inspect.Search{
		States: s.States, IDs: ids, Key: s.Key, OrderKey: s.OrderKey, Group: string(s.Group), Older: s.Older,
		Err: s.ErrContains, Payload: s.PayloadContains, Purgeable: s.purge, Limit: limit,
	}
}

// describe names every filter in effect, for a question.
func (s *taskSelection) describe(ids []string) string {
	text := describeSearch(s.search(ids, 0))
	if s.Limit > 0 {
		text += fmt.Sprintf("; limit %d", s.Limit)
	}
	return text
}

// sweep changes the selected tasks and reports the result; see reportSweep.
func (a *app) sweep(ctx context.Context, in *inspect.Inspector, s *taskSelection, args []string, verb, otherwise string,
	change inspect.Change,
) error {
	obstacles := a.obstacles(ctx, in, s, args)
	n, err := a.applyChange(ctx, in, s, args[0], change)
	if err != nil {
		return err
	}
	return a.reportSweep(s, verb, args[0], n, obstacles, otherwise)
}

// countedChangeWait is the default of --timeout for a change of counted tasks, which may be a whole queue.
const countedChangeWait = time.Hour

// applyChange calls change with the selection. If the tasks were counted, it takes no others.
func (a *app) applyChange(ctx context.Context, in *inspect.Inspector, s *taskSelection, queue string, change inspect.Change) (int, error) {
	if !s.counted {
		ctx, cancel := a.bounded(ctx)
		defer cancel()
		return change(ctx, queue, s.Filter)
	}
	if len(s.seen) == 0 {
		return 0, nil
	}

	n := min(len(s.seen), cmp.Or(s.Limit, len(s.seen)))
	if s.redrive { // a task that stays dead does not count toward the limit
		change = in.RedriveSeen(s.seen)
	} else {
		change = s.seen[:n].Confine(change)
	}

	bar := a.newTaskProgress("Changing " + countOf(n, "task"))
	defer bar.end()
	ctx, cancel := a.boundedBy(ctx, countedChangeWait)
	defer cancel()
	return change(ctx, queue, s.Filter)
}

// obstacles says for each named task that the selection will miss why that is. It is called before
// the change, and returns nothing if the tasks cannot be read.
func (a *app) obstacles(ctx context.Context, in *inspect.Inspector, s *taskSelection, args []string) (reasons []string) {
	if len(s.IDs) == 0 {
		return nil
	}

	named, err := a.searchTasks(ctx, in, args[0], inspect.Search{IDs: args[1:]})
	if err != nil {
		return nil
	}
	selected, err := a.searchTasks(ctx, in, args[0], s.search(args[1:], 0))
	if err != nil {
		return nil
	}

	for _, id := range s.IDs {
		hasID := func(t inspect.Task) bool { return t.ID == string(id) }
		var why string
		switch i := slices.IndexFunc(named.Tasks, hasID); {
		case i < 0:
			why = "does not exist"
		case s.OrderKey != "" && named.Tasks[i].OrderKey != s.OrderKey:
			why = "does not have that --order-key"
		case slices.ContainsFunc(selected.Tasks, hasID):
			continue
		case time.Since(named.Tasks[i].Submitted) < s.Older:
			why = "is newer than --older-than"
		case !strings.Contains(named.Tasks[i].Err, s.ErrContains):
			why = "does not have that --error"
		case s.PayloadContains != "" && named.Tasks[i].State != "running" && slices.Contains(s.States, named.Tasks[i].State):
			why = "does not match that --payload, or another filter"
		case (s.Key != "" || s.Group != "") && slices.Contains(s.States, named.Tasks[i].State):
			why = "does not have that --key or --group"
		case named.Tasks[i].State == "running":
			why = "is running"
		case s.purge && named.Tasks[i].State == "cancelled" && slices.Contains(s.States, "cancelled"):
			why = "is cancelled, but its handler has not returned yet"
		default:
			why = fmt.Sprintf("is %s, not %s", named.Tasks[i].State, strings.Join(s.States, " or "))
		}

		reasons = append(reasons, fmt.Sprintf("task %s %s", display.Name(string(id)), why))
	}
	return reasons
}

// reportSweep prints how many tasks were affected, and fails if some that were named were not.
// otherwise is the reason for those that obstacles does not explain.
func (a *app) reportSweep(s *taskSelection, verb, queue string, n int, obstacles []string, otherwise string) error {
	result := struct {
		Queue string `json:"queue"`
		Tasks int    `json:"tasks"`
	}{queue, n}
	if err := a.printLine(result, "%s %s.", verb, countOf(n, "task")); err != nil {
		return err
	}
	if n < len(s.IDs) && (s.Limit == 0 || n < s.Limit) {
		if rest := len(s.IDs) - n - len(obstacles); rest > 0 {
			obstacles = append(obstacles, fmt.Sprintf("%d of the named tasks: %s", rest, otherwise))
		}
		return withExit(exitNotFound, errors.New(strings.Join(obstacles, "; ")))
	}
	return nil
}

func tasksRedriveCommand(a *app) *cobra.Command {
	var expired bool
	s := taskSelection{redrive: true}
	cmd := &cobra.Command{
		Use: "redrive QUEUE [ID...]", Aliases: []string{"retry"}, Short: "Run dead tasks again; with --all, those that have not expired",
		Example: "  clatter tasks redrive mail d1f d20\n  clatter tasks redrive mail --error \"connection refused\"",
		Args:    argCount(1, -1), ValidArgsFunction: a.completeTask("dead"),
	}
	cmd.RunE = a.streaming(a.onQueue(func(ctx context.Context, in *inspect.Inspector, args []string) error {
		s.all = s.all || expired
		err := s.complete(cmd, args[1:])
		s.States = []string{"dead"}
		if expired {
			s.States = []string{"expired"}
		}
		if err == nil {
			err = inspect.CheckRedrive(args[0])
		}
		if err == nil && (len(s.IDs) == 0 || s.byText()) {
			err = a.confirmSweep(ctx, in, &s, "Redrive", args)
		}
		if err != nil {
			return err
		}

		selected := len(s.seen) // only for the note
		if !s.counted {
			page, _ := a.searchTasks(ctx, in, args[0], s.search(args[1:], inspect.MaxPage))
			selected = len(page.Tasks)
		}
		obstacles := a.obstacles(ctx, in, &s, args)
		n, err := a.applyChange(ctx, in, &s, args[0], in.Redrive)
		if err != nil {
			return err
		}

		if len(s.IDs) == 0 && n < selected && (s.Limit == 0 || n < s.Limit) {
			a.note("Some tasks stay dead: the deadline has passed (name them, or use --expired), %s.", inspect.StaysDead)
		}
		return a.reportSweep(&s, "Redrove", args[0], n, obstacles, inspect.StaysDead)
	}))
	s.add(cmd)
	cmd.Flags().BoolVar(&expired, "expired", false, "the tasks that missed their deadline, instead of those that failed")
	return cmd
}

func tasksPurgeCommand(a *app) *cobra.Command {
	s := taskSelection{purge: true}
	cmd := &cobra.Command{
		Use: "purge QUEUE [ID...]", Aliases: []string{"delete", "rm"}, Short: "Delete tasks that are not running; with --all, the dead ones",
		Example: `  clatter tasks purge mail --all
  clatter tasks purge mail --older-than 7d
  clatter tasks purge mail --error "no such mailbox"
  clatter tasks purge mail --state ready,waiting,scheduled`,
		Args: argCount(1, -1), ValidArgsFunction: a.completeTask(),
	}

	cmd.RunE = a.streaming(a.onQueue(func(ctx context.Context, in *inspect.Inspector, args []string) error {
		if err := s.complete(cmd, args[1:]); err != nil {
			return err
		}
		if err := rejectEmpty(cmd.Flags(), "state"); err != nil {
			return err
		}

		isRunning := func(state string) bool { return strings.EqualFold(state, "running") }
		switch {
		case slices.ContainsFunc(s.States, isRunning):
			return usageErrorf("running tasks cannot be purged: cancel them first")
		case len(s.States) > 0:
		case len(s.IDs) > 0:
			s.States = slices.DeleteFunc(slices.Clone(inspect.States), isRunning)
		default:
			s.States = []string{"dead"}
		}

		if err := a.confirmSweep(ctx, in, &s, "Delete", args); err != nil {
			return err
		}
		return a.sweep(ctx, in, &s, args, "Purged", stateChanged, in.Purge)
	}))

	s.add(cmd)
	listFlag(cmd.Flags(), &s.States, "state", "tasks in these `states` (default dead, or any with IDs)")
	completeWith(cmd, "state", inspect.States...)
	return cmd
}
