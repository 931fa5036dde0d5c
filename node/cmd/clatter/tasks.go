package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/workqueue"
)

func init() { register(tasksCommand) }

func tasksCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{Use: "tasks", Aliases: []string{"task"}, GroupID: groupData, Short: "List, show, submit, cancel, redrive and purge tasks"}
	cmd.AddCommand(tasksListCommand(a), tasksShowCommand(a), tasksSubmitCommand(a), tasksRunCommand(a), tasksCancelCommand(a),
		tasksRescheduleCommand(a), tasksRedriveCommand(a), tasksPurgeCommand(a))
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

func taskState(t *inspect.Task) cell {
	colors := map[string]color{"dead": red, "retry": yellow, "running": green}
	return cell{t.State, colors[t.State]}
}

func tasksListCommand(a *app) *cobra.Command {
	var search inspect.Search
	cmd := &cobra.Command{
		Use: "list QUEUE", Aliases: []string{"ls"}, Short: "List the tasks of a queue, the oldest first or with --newest",
		Example: "  clatter tasks list mail --state dead,retry\n  clatter tasks list mail --key customer-7\n  clatter tasks list mail --newest --payloads",
		Args:    argCount(1, 1), ValidArgsFunction: a.completeFirst(queueNames),
	}
	cmd.RunE = a.streaming(a.onQueue(func(ctx context.Context, in *inspect.Inspector, args []string) error {
		if err := rejectEmpty(cmd.Flags(), "state", "key", "group"); err != nil {
			return err
		}
		page, err := a.searchTasks(ctx, in, args[0], search)
		if err != nil {
			return err
		}
		if err := a.print(page, tasksTable(page.Tasks, search.Payloads)); err != nil {
			return err
		}
		if page.Next != "" && !a.wantsJSON() {
			a.note("There may be more: add --from %s, or --limit 0 for all.", page.Next)
		}
		return nil
	}))
	flags := cmd.Flags()
	listFlag(flags, &search.States, "state", "only these `states`: ready, scheduled, retry, waiting, running, done, dead, discarded, cancelled, expired")
	flags.BoolVar(&search.Newest, "newest", false, "list the newest first")
	flags.BoolVar(&search.Payloads, "payloads", false, "show the payloads of unfinished and dead tasks; -o json has them in full")
	flags.StringVar(&search.Key, "key", "", "only tasks with this order, unique or fair `key`")
	flags.DurationVar(&search.Older, "older-than", 0, "only tasks submitted at least this long ago")
	flags.StringVar(&search.Group, "group", "", "only the members of the group with this `ID`")
	flags.StringVar(&search.From, "from", "", "begin with the task of this `ID`")
	flags.IntVar(&search.Limit, "limit", 100, "at most this `number` of tasks; 0 is all")
	completeWith(cmd, "state", inspect.States...)
	return cmd
}

func tasksTable(tasks []inspect.Task, payloads bool) *table {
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
		row := []any{
			task.ID, taskState(&task), task.Attempts, ageOf(task.Submitted), task.Node, cmp.Or(task.OrderKey, task.UniqueKey, task.FairKey),
			ran, excerpt(task.Err), task.Why, excerpt(string(task.Payload)),
		}
		t.add(row[:len(columns)]...)
	}
	return t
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

// searchTasks joins pages up to the search's limit, where 0 is none. Each page has --timeout.
func (a *app) searchTasks(ctx context.Context, in *inspect.Inspector, queue string, s inspect.Search) (inspect.Page, error) {
	all, limit := inspect.Page{Tasks: []inspect.Task{}}, s.Limit
	for {
		s.Limit = limit - len(all.Tasks)
		if limit == 0 {
			s.Limit = inspect.MaxPage
		}
		ctx, cancel := a.bounded(ctx)
		page, err := in.Tasks(ctx, queue, s)
		cancel()
		all.Tasks, all.Next, s.From = append(all.Tasks, page.Tasks...), page.Next, page.Next
		if err != nil || all.Next == "" || (limit > 0 && len(all.Tasks) == limit) {
			return all, err
		}
	}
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
