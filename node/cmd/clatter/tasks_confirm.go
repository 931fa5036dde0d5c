package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node/internal/inspect"
)

// exceptKeptDead ends the question before a redrive.
const exceptKeptDead = ", except any that another task or a deadline keeps dead"

// confirmSweep counts the tasks that a change will affect, and asks. The change is then confined to those tasks.
func (a *app) confirmSweep(ctx context.Context, in *inspect.Inspector, s *taskSelection, verb string, args []string) error {
	if s.byText() {
		return a.confirmMatches(ctx, in, s, verb, args)
	}
	if a.yes {
		return nil
	}
	if _, err := a.countSweep(ctx, in, s, args); err != nil {
		return err
	}

	n := len(s.seen)
	what := countOf(n, "task")
	if s.Limit > 0 && s.Limit <= n {
		what = "the oldest " + countOf(s.Limit, "task")
	}
	if len(s.IDs) == 0 || filtersTasks(a.flags) {
		what += " (" + s.describe(args[1:]) + ")"
	}

	except := ""
	if s.redrive && n > 0 { // no list shows what the redrive will find in its way
		except = exceptKeptDead
	}
	return a.confirm(ctx, "%s %s of %s%s", verb, what, display.Quote(args[0]), except)
}

// confirmMatches is confirmSweep for a selection by text. It counts also with --yes, and does not ask if nothing matches.
func (a *app) confirmMatches(ctx context.Context, in *inspect.Inspector, s *taskSelection, verb string, args []string) error {
	filter, queue := s.describe(args[1:]), display.Quote(args[0])
	expired, err := a.countSweep(ctx, in, s, args)
	if err != nil {
		return err
	}
	unsearched, err := a.countUnsearched(ctx, in, args[0], s.search(args[1:], 0))
	if err != nil {
		return err
	}
	a.noteUnsearched(unsearched)

	matches := len(s.seen)
	if expired > 0 {
		a.note("This leaves out %s whose deadline has passed; see --expired.", countOf(expired, "matching task"))
	} else if matches == 0 {
		a.note("No task of %s matches (%s).", queue, filter)
	}

	what := countOf(matches, "task")
	if s.Limit > 0 && s.Limit < matches {
		what = fmt.Sprintf("the oldest %d of %s", s.Limit, what)
	}
	switch {
	case matches == 0:
	case !s.redrive:
		return a.confirm(ctx, "%s %s (%s) of %s", verb, what, filter, queue)
	case len(s.IDs) == 0: // a redrive of named tasks never asks
		return a.confirm(ctx, "%s %s (%s) of %s%s", verb, what, filter, queue, exceptKeptDead)
	}
	return nil
}

// countSweep sets s.seen to the tasks that a change will affect. It returns how many matches a redrive leaves out
// because they have expired.
func (a *app) countSweep(ctx context.Context, in *inspect.Inspector, s *taskSelection, args []string) (expired int, err error) {
	search := s.search(args[1:], 0)
	search.Identify = true
	all, err := a.tallyTasks(ctx, in, args[0], search)
	if err != nil {
		return 0, err
	}
	s.counted, s.seen = true, all.Seen

	// Expired tasks are dead too, but a redrive takes them only by ID or with --expired.
	if s.redrive && all.Tasks > 0 && len(s.IDs) == 0 && !slices.Contains(s.States, "expired") {
		search.States = []string{"expired"}
		late, err := a.tallyTasks(ctx, in, args[0], search)
		if err != nil {
			return 0, err
		}
		s.seen = s.seen.Without(late.Seen)
	}
	return all.Tasks - len(s.seen), nil
}
