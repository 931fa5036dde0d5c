package doctor

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus/twophase"
	"github.com/clatter-go/clatter/internal/display"
)

// lateCommit is how long a decided transaction may take before its locks count as stuck.
const lateCommit = time.Minute

func (d *Doctor) readCoordinators(ctx context.Context, e *examination) error {
	names, err := twophase.Names(ctx, d.node)
	for _, name := range names {
		s, err := twophase.Inspect(ctx, d.node, name)
		if err != nil {
			return err
		}
		e.coordinators = append(e.coordinators, s)
	}
	return err
}

func (e *examination) checkCoordinators() {
	for _, s := range e.coordinators {
		name := display.Quote(s.Name)
		e.checkLostBranches(name, s)
		if s.Recoverer != "" {
			e.checkRecovery(name, s)
			continue
		}
		const action = "Call Coordinator.Run on every node that uses it. 'clatter twophase' lists what is unfinished."
		if s.Open+len(s.Decided)+len(s.Report.InDoubt) > 0 {
			e.report(Warning, "twophase_no_recoverer", action,
				"The two-phase coordinator %s has unfinished transactions and no recoverer, so branches in doubt keep their locks.",
				name)
		} else {
			e.report(Note, "twophase_no_recoverer", action, "The two-phase coordinator %s has no recoverer.", name)
		}
	}
}

func (e *examination) checkLostBranches(name string, s twophase.Status) {
	for _, d := range s.Decided {
		for _, part := range slices.Sorted(maps.Keys(d.Lost)) {
			e.report(Warning, "twophase_lost",
				"Compare the databases and repair the data. "+
					"Then delete the key that 'clatter twophase' names, which also releases the transaction's tasks.",
				"Transaction %s of the two-phase coordinator %s is committed, except for its branch at %s: %s.",
				display.Name(d.Transaction), name, display.Quote(part), display.Text(d.Lost[part]))
		}
	}
}

func (e *examination) checkRecovery(name string, s twophase.Status) {
	for _, u := range s.Report.Unreachable {
		e.report(Warning, "twophase_unreachable", "Check that database, and the connection to it from the recoverer. Recovery continues by itself.",
			"The recoverer of the two-phase coordinator %s on %s cannot examine participant %s: %s.",
			name, s.Recoverer, display.Quote(u.Participant), sensitive(u.Err))
	}

	for _, b := range s.Report.InDoubt {
		switch {
		case b.Foreign:
			e.report(Warning, "twophase_foreign",
				"Run 'clatter twophase', and make sure that no other cluster owns the branch. "+
					"Then commit or roll it back in the database, as the other branches of its transaction were.",
				"Branch %s of the two-phase coordinator %s is in doubt at %s, and recovery leaves it to an operator.",
				display.Name(string(b.ID)), name, display.Quote(b.Participant))
		case b.State == twophase.StateUnknown:
			e.report(Warning, "twophase_unknown",
				"Check in the other databases whether the transaction has committed. "+
					"Then commit the branch or roll it back to match.",
				"Branch %s of the two-phase coordinator %s is prepared at %s, and its decision is no longer known. "+
					"A failover may have brought it back.",
				display.Name(string(b.ID)), name, display.Quote(b.Participant))
		case b.Err != "":
			e.report(Warning, "twophase_in_doubt", "Fix that cause, and recovery finishes the branch by itself. 'clatter twophase' lists the branches.",
				"A branch of the two-phase coordinator %s is in doubt at %s, and cannot be finished: %s.", name, display.Quote(b.Participant), sensitive(b.Err))
		}
	}

	oldest := slices.IndexFunc(s.Decided, func(d twophase.Decided) bool { return len(d.Lost) == 0 })
	if oldest >= 0 && e.now.Sub(s.Decided[oldest].At) > lateCommit {
		e.report(Warning, "twophase_incomplete", "'clatter twophase' names its participants. Check that the recoverer has each of them and reaches it.",
			"A transaction of the two-phase coordinator %s was decided %s ago, and is not complete.", name, display.Duration(e.now.Sub(s.Decided[oldest].At)))
	}
}
