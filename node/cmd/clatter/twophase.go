package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/consensus/twophase"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node"
)

func init() { register(twophaseCommand) }

func twophaseCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:     "twophase [COORDINATOR]",
		Aliases: []string{"2pc"},
		GroupID: groupInspect,
		Short:   "Show in-doubt branches and unfinished two-phase commits",
		Long: `Show the prepared branches that recovery has not finished, and the transactions that are
decided but not complete.

The branches are those that the elected recoverer last reported: this command does not connect to
the databases. Recovery leaves foreign branches and unknown decisions to an operator.`,
		Args: optionalFilter,
		RunE: a.online(func(ctx context.Context, n *node.Node, args []string) error {
			all, err := twophaseStatuses(ctx, n, args)
			if err != nil {
				return err
			}
			if err := a.print(all, twophaseTables(all)...); err != nil {
				return err
			}
			for _, s := range all {
				a.twophaseWarnings(s)
			}
			return nil
		}),
	}
}

// twophaseStatuses inspects the named coordinator, or all of them.
func twophaseStatuses(ctx context.Context, n *node.Node, names []string) ([]twophase.Status, error) {
	known, err := twophase.Names(ctx, n)
	if err != nil {
		return nil, err
	}
	if len(names) == 0 {
		names = known
	}
	all := []twophase.Status{}
	for _, name := range names {
		s, err := twophase.Inspect(ctx, n, name)
		if err != nil {
			return nil, err
		}
		if s.Recoverer == "" && !slices.Contains(known, name) {
			return nil, withExit(exitNotFound, fmt.Errorf("coordinator %s has no records, and no recoverer runs for it", display.Quote(name)))
		}
		all = append(all, s)
	}
	return all, nil
}

// twophaseTables returns a summary, and the lists that are not empty.
func twophaseTables(all []twophase.Status) []*table {
	summary := newTable("COORDINATOR", "RECOVERER", "OPEN", "DECIDED", "IN DOUBT")
	summary.empty = "No coordinator has records, and no recoverer has reported."
	doubts := newTable("COORDINATOR", "PARTICIPANT", "DECISION", "RECOVERY", "BRANCH", "ERROR")
	decided := newTable("COORDINATOR", "COMMITTING", "AGE", "PARTICIPANTS")
	for _, s := range all {
		recoverer, inDoubt := cell{s.Recoverer, ""}, fmt.Sprint(len(s.Report.InDoubt)+s.Report.Omitted)
		if s.Recoverer == "" {
			recoverer = cell{"none", red}
		}
		if s.Recoverer == "" || s.Report.Changed.IsZero() || len(s.Report.Unreachable) > 0 {
			inDoubt += " known"
		}
		summary.add(s.Name, recoverer, s.Open, len(s.Decided), inDoubt)
		for _, d := range s.Report.InDoubt {
			doubts.add(s.Name, d.Participant, d.State, twophaseRecovery(d), d.ID, d.Err)
		}
		for _, d := range s.Decided {
			var parts []string
			for _, b := range d.Branches {
				parts = append(parts, b.Participant)
			}
			decided.add(s.Name, d.Transaction, max(time.Since(d.At), 0), parts)
		}
	}
	return append([]*table{summary}, slices.DeleteFunc([]*table{doubts, decided}, func(t *table) bool { return len(t.rows) == 1 })...)
}

func twophaseRecovery(d twophase.Doubt) cell {
	switch {
	case d.Foreign:
		return cell{"foreign", red}
	case d.State == twophase.StateUnknown:
		return cell{"manual", red}
	case d.Err != "":
		return cell{"failing", red}
	}
	return cell{"waiting", yellow}
}

// twophaseWarnings names lost branches, and says why the list of branches may be incomplete.
func (a *app) twophaseWarnings(s twophase.Status) {
	name := display.Quote(s.Name)
	switch {
	case s.Recoverer == "":
		a.warn("no recoverer runs for coordinator %s: its branches stay locked and their list may be out of date; call Coordinator.Run on every node", name)
	case s.Report.Changed.IsZero():
		a.warn("the recoverer of coordinator %s has not reported yet", name)
	}
	for _, u := range s.Report.Unreachable {
		a.warn("coordinator %s cannot recover participant %s: %s", name, display.Quote(u.Participant), u.Err)
	}
	for _, d := range s.Decided {
		for _, b := range d.Branches {
			if why := d.Lost[b.Participant]; why != "" {
				a.warn("transaction %s has lost its branch in %s: %s; repair the data, and then delete the key %s",
					display.Name(d.Transaction), display.Quote(b.Participant), display.Text(why), display.Text(d.Key))
			}
		}
	}
	if s.Report.Omitted > 0 {
		a.warn("coordinator %s has %d more branches in doubt; Coordinator.InDoubt lists all", name, s.Report.Omitted)
	}
}
