package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node/internal/inspect"
)

// maxCountedTasks limits the search for the number in a confirmation.
const maxCountedTasks = 10_000

// exceptKeptDead ends the question before a redrive.
const exceptKeptDead = ", except any that another task or a deadline keeps dead"

// confirmSweep counts the tasks that a change will affect, and asks.
func (a *app) confirmSweep(ctx context.Context, in *inspect.Inspector, s *taskSelection, verb string, args []string) error {
	if s.byText() {
		return a.confirmMatches(ctx, in, s, verb, args)
	}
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
	if len(s.IDs) == 0 || filtersTasks(a.flags) {
		what += " (" + s.describe(args[1:]) + ")"
	}

	except := ""
	if s.redrive && (n > 0 || more) { // no list shows what the redrive will find in its way
		except = exceptKeptDead
	}
	return a.confirm(ctx, "%s %s of %s%s", verb, what, display.Quote(args[0]), except)
}

// confirmMatches is confirmSweep for a selection by text. It counts every match, also with --yes, and sets
// s.confirmed. It does not ask if nothing matches.
func (a *app) confirmMatches(ctx context.Context, in *inspect.Inspector, s *taskSelection, verb string, args []string) error {
	search := s.search(args[1:], 0)
	filter, queue := s.describe(args[1:]), display.Quote(args[0])
	tally, err := a.tallyTasks(ctx, in, args[0], search)
	if err != nil {
		return err
	}
	unsearched, err := a.countUnsearched(ctx, in, args[0], search)
	if err != nil {
		return err
	}
	a.noteUnsearched(unsearched)

	matches := tally.Tasks
	if matches == 0 {
		a.note("No task of %s matches (%s).", queue, filter)
		return nil
	}

	// Expired tasks are dead too, but a redrive takes them only by ID or with --expired.
	if s.redrive && len(s.IDs) == 0 && !slices.Contains(s.States, "expired") {
		search.States = []string{"expired"}
		expired, err := a.tallyTasks(ctx, in, args[0], search)
		if err != nil {
			return err
		}
		if expired.Tasks > 0 {
			a.note("This leaves out %s whose deadline has passed; see --expired.", countOf(expired.Tasks, "matching task"))
		}
		if matches -= expired.Tasks; matches <= 0 {
			return nil
		}
	}

	n, what := matches, countOf(matches, "task")
	if s.Limit > 0 && s.Limit < matches {
		n, what = s.Limit, fmt.Sprintf("the oldest %d of %s", s.Limit, what)
	}
	switch {
	case !s.redrive:
		err = a.confirm(ctx, "%s %s (%s) of %s", verb, what, filter, queue)
	case len(s.IDs) == 0: // a redrive of named tasks never asks
		err = a.confirm(ctx, "%s %s (%s) of %s%s", verb, what, filter, queue, exceptKeptDead)
	}
	if err == nil {
		s.confirmed = n
	}
	return err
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
