package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/workqueue"
)

func init() { register(tasksCommand) }

func tasksCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use: "tasks", Aliases: []string{"task"}, GroupID: groupData,
		Short: "List, search, follow, submit, cancel, redrive and purge tasks",
	}
	cmd.AddCommand(tasksListCommand(a), tasksShowCommand(a), tasksSubmitCommand(a), tasksRunCommand(a), tasksCancelCommand(a),
		tasksRescheduleCommand(a), tasksRedriveCommand(a), tasksPurgeCommand(a), tasksErrorsCommand(a), tasksFollowCommand(a))
	return cmd
}

// completeTask completes a queue, and then the IDs of its oldest tasks in these states.
func (a *app) completeTask(states ...string) cobra.CompletionFunc {
	return a.completeArgs(queueNames, func(ctx context.Context, n *node.Node, args []string, _ string) (ids []string) {
		page, _ := inspect.New(n).Tasks(ctx, args[0], inspect.Search{States: states, Limit: maxCompletions})
		for _, t := range page.Tasks {
			ids = append(ids, t.ID)
		}
		return ids
	})
}

func taskState(t *inspect.Task) cell { return stateCell(t.State) }

// stateCell colors the state of a task, or of a run of a schedule.
func stateCell(state string) cell {
	colors := map[string]color{"dead": red, "retry": yellow, "skipped": yellow, "running": green}
	return cell{state, colors[state]}
}

func tasksListCommand(a *app) *cobra.Command {
	var search inspect.Search
	cmd := &cobra.Command{
		Use: "list QUEUE", Aliases: []string{"ls"}, Short: "List the tasks of a queue, the oldest first or with --newest",
		Long: `List the tasks of a queue, the oldest first or with --newest.

Without --state it searches all states. However, --key then leaves out the done, discarded
and cancelled tasks that have freed the key, so that a script can ask whether one is pending.
Without -o json, a note on standard error says that there are some. --state all lists them.

With a text or --state all, the column KEY also has the unique key that a task has freed.
"tasks show" always has it ("freed_unique_key" in JSON).`,
		Example: `  clatter tasks list mail --state dead,retry
  clatter tasks list mail --key customer-7 --state all
  clatter tasks list mail --payload 4711
  clatter tasks list mail --error "connection refused"
  clatter tasks list mail --newest --payloads`,
		Args: argCount(1, 1), ValidArgsFunction: a.completeFirst(queueNames),
	}
	cmd.RunE = a.streaming(a.onQueue(func(ctx context.Context, in *inspect.Inspector, args []string) error {
		if err := rejectEmpty(cmd.Flags(), "state", "key", "group"); err != nil {
			return err
		}

		// A key finds the finished tasks that have freed it only if the search names states.
		history := namesAllStates(search.States) || search.Err != "" || search.Payload != ""
		if history && len(search.States) == 0 {
			search.States = inspect.States
		}
		search.States, search.PastWindow = expandAll(search.States, inspect.States), history

		page, err := a.searchTasks(ctx, in, args[0], search)
		if err != nil {
			return err
		}

		// The count can take much longer than the search, so a table does not wait for it, and its failure loses nothing.
		unsearched := func() int {
			count, err := a.countUnsearched(ctx, in, args[0], search)
			if err != nil {
				a.note("The finished tasks without a payload could not be counted: %v", display.Error(err))
			}
			return count
		}
		list := taskList{Page: page}
		if a.wantsJSON() {
			list.Unsearched = unsearched()
		}
		if err := a.print(list, tasksTable(page.Tasks, search.Payloads, history)); err != nil || a.wantsJSON() {
			return err
		}

		if page.Next != "" {
			a.note("There may be more: add --from %s, or --limit 0 for all.", page.Next)
		}
		a.noteUnsearched(unsearched())
		if len(page.Tasks) == 0 {
			a.noteCutRetention(ctx, in, args[0])
		}
		if search.Key != "" && len(search.States) == 0 {
			return a.noteFinishedMatches(ctx, in, args[0], search, page.Tasks)
		}
		return nil
	}))

	flags := cmd.Flags()
	listFlag(flags, &search.States, "state",
		"only these `states`: ready, scheduled, retry, waiting, running, done, dead, discarded, cancelled, expired, or all")
	flags.BoolVar(&search.Newest, "newest", false, "list the newest first")
	flags.BoolVar(&search.Payloads, "payloads", false, "show the payloads that are kept; -o json has them in full")
	addSearchFlags(cmd, &search)
	flags.StringVar(&search.From, "from", "", "begin with the task of this `ID`")
	flags.IntVar(&search.Limit, "limit", 100, "at most this `number` of tasks; 0 is all")
	completeWith(cmd, "state", slices.Concat(inspect.States, []string{allStates})...)
	return cmd
}

// noteCutRetention explains an empty search if a limit has dropped finished tasks early.
func (a *app) noteCutRetention(ctx context.Context, in *inspect.Inspector, queue string) {
	if kept, err := in.KeptFor(ctx, queue); err == nil && kept > 0 {
		a.note("Tasks that finished more than %s ago may be missing: a limit has dropped them before their retention ended.", display.Duration(kept))
	}
}

// taskList is the output of "clatter tasks list".
type taskList struct {
	inspect.Page
	Unsearched int `json:"unsearched,omitempty"` // see [inspect.Inspector.Unsearched]
}

// tasksTable lists tasks. With freedKeys, a task that has no other key shows the unique key that it had.
func tasksTable(tasks []inspect.Task, payloads, freedKeys bool) *table {
	columns := []string{"ID", "STATE", "ATTEMPTS", "AGE", "NODE", "KEY", "RUN TIME", "LAST ERROR", "DETAIL"}
	if payloads {
		columns = append(columns, "PAYLOAD")
	}
	t := newTable(columns...)
	t.empty = "No tasks."
	for _, task := range tasks {
		ran := ""
		if task.RunTime > 0 {
			ran = shortDuration(task.RunTime)
		}
		key := cmp.Or(task.OrderKey, task.UniqueKey, task.FairKey)
		if freedKeys {
			key = anyKey(&task)
		}
		row := []any{
			task.ID, taskState(&task), task.Attempts, ageOf(task.Submitted), task.Node, key,
			ran, excerpt(task.Err), task.Why, excerpt(string(task.Payload)),
		}
		t.add(row[:len(columns)]...)
	}
	return t
}

// anyKey returns the key that identifies a task best, even if the task has freed it.
func anyKey(t *inspect.Task) string {
	return cmp.Or(t.OrderKey, t.UniqueKey, t.FreedUniqueKey, t.FairKey)
}

// excerpt returns the first line of a text. Of a long line it keeps both ends, since the cause of a
// wrapped error comes last.
func excerpt(text string) string {
	const half = 48
	line, _, _ := strings.Cut(strings.TrimSpace(text), "\n")
	if runes := []rune(line); len(runes) > 2*half+3 {
		return string(runes[:half]) + "..." + string(runes[len(runes)-half:])
	}
	return line
}

func tasksShowCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "show QUEUE ID", Short: "Show a task with its payload, its failures and why it waits",
		Args: argCount(2, 2), ValidArgsFunction: a.completeTask(),
		RunE: a.online(a.onQueue(func(ctx context.Context, in *inspect.Inspector, args []string) error {
			t, err := in.Task(ctx, args[0], args[1])
			if err != nil {
				return err
			}
			return a.printTask(&t)
		})),
	}
}

// addIfSet adds a label with a value that is not zero.
func addIfSet[T comparable](t *table, label string, value T) {
	var zero T
	if value != zero {
		t.add(label, value)
	}
}

func (a *app) printTask(t *inspect.Task) error {
	facts := newTable()
	facts.add("ID", t.ID)
	facts.add("Queue", t.Queue)
	facts.add("State", taskState(t))
	addIfSet(facts, "Why", t.Why)
	// The error is left out if the table of failures below already ends with it.
	if t.WaitReason == workqueue.WaitUndecodable || len(t.Failures) == 0 || t.Failures[len(t.Failures)-1].Err != t.Err {
		addIfSet(facts, "Error", t.Err)
	}
	facts.add("Attempts", t.Attempts)
	addIfSet(facts, "Lost attempts", t.Lost)
	addIfSet(facts, "Max attempts", t.MaxAttempts)
	addIfSet(facts, "Timeout", t.Timeout)
	addIfSet(facts, "Node", t.Node)
	addIfSet(facts, "Priority", t.Priority)
	addIfSet(facts, "Order key", t.OrderKey)
	addIfSet(facts, "Unique key", t.UniqueKey)
	addIfSet(facts, "Freed unique key", t.FreedUniqueKey)
	addIfSet(facts, "Fair key", t.FairKey)
	addIfSet(facts, "Group", t.Group)
	addIfSet(facts, "Group's queue", t.GroupQueue)
	addIfSet(facts, "Members", t.Members)
	addIfSet(facts, "Submitted", t.Submitted)
	addIfSet(facts, "Started", t.Started)
	addIfSet(facts, "Finished", t.Finished)
	addIfSet(facts, "Run time", t.RunTime)
	addIfSet(facts, "Next attempt", t.NextAttempt)
	if p := t.Progress; p != nil {
		facts.add("Progress", fmt.Sprintf("%d of %d %s", p.Done, p.Total, p.Note))
	}

	tables := []*table{facts}
	if len(t.Failures) > 0 {
		failures := newTable("ATTEMPT", "FAILED", "NODE", "ERROR")
		for _, f := range t.Failures {
			failures.add(f.Attempt, f.At, f.Node, f.Err)
		}
		tables = append(tables, failures)
	}

	err := a.print(t, tables...)
	if err == nil && !a.wantsJSON() && t.Payload != nil {
		err = a.printIndented("\nPayload:\n", t.Payload)
	}
	if err == nil && !a.wantsJSON() && t.Result != nil {
		err = a.printIndented("\nResult:\n", t.Result)
	}
	return err
}
