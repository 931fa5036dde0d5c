package main

import (
	"context"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node/internal/inspect"
)

// maxCountedTasks limits the search for the number in a confirmation.
const maxCountedTasks = 10_000

// confirmSweep counts the tasks that a change will affect, and asks.
func (a *app) confirmSweep(ctx context.Context, in *inspect.Inspector, s *taskSelection, verb string, args []string) error {
	if a.yes {
		return nil
	}
	n, more, err := a.countSweep(ctx, in, s, args)
	if err != nil {
		return err
	}

	what := countOf(n, "task")
	switch {
	case s.Limit > 0 && s.Limit <= n:
		what = "the oldest " + countOf(s.Limit, "task")
	case s.Limit > 0 && more:
		what = "up to " + countOf(s.Limit, "task")
	case more && n == 0:
		what = "an unknown number of tasks"
	case more:
		what = "at least " + what
	}
	if len(s.IDs) == 0 {
		what += " (" + strings.Join(s.States, ", ") + ")"
	}

	except := ""
	if s.redrive && (n > 0 || more) { // no list shows what the redrive will find in its way
		except = ", except any that another task or a deadline keeps dead"
	}
	return a.confirm(ctx, "%s %s of %s%s", verb, what, display.Quote(args[0]), except)
}

// countSweep counts the tasks that a change will affect. more reports that it has stopped before the end of the queue.
func (a *app) countSweep(ctx context.Context, in *inspect.Inspector, s *taskSelection, args []string) (n int, more bool, err error) {
	search := s.search(args[1:], maxCountedTasks)
	page, err := a.searchTasks(ctx, in, args[0], search)
	if err != nil {
		return 0, false, err
	}
	affected := map[string]bool{}
	for _, t := range page.Tasks {
		affected[t.ID] = true
	}

	if s.redrive && !slices.Contains(s.States, "expired") { // expired tasks are dead too, but need --expired
		search.States = []string{"expired"}
		expired, err := a.searchTasks(ctx, in, args[0], search)
		if err != nil {
			return 0, false, err
		}
		for _, t := range expired.Tasks {
			delete(affected, t.ID)
		}
	}
	return len(affected), page.Next != "", nil
}
