package ui

import (
	"cmp"
	"context"
	"slices"

	"github.com/clatter-go/clatter/consensus/twophase"
)

// listedCoordinators is small because each has up to 100 branches and a page of transactions.
const listedCoordinators = 10

type coordinatorRow struct {
	twophase.Status
	Committing int `json:"committing"` // Decided has only the first page of them, those with a lost branch first
}

func (d *dashboard) coordinators(ctx context.Context, r request) (any, error) {
	if err := d.needLeader(ctx, "two-phase commits"); err != nil {
		return nil, err
	}
	names, err := twophase.Names(ctx, d.node)
	v := list[coordinatorRow]{Total: len(names)}
	names = slices.DeleteFunc(names, func(name string) bool { return name <= r.Get("after") })
	if len(names) > listedCoordinators {
		names, v.Next = names[:listedCoordinators], names[listedCoordinators-1]
	}
	for _, name := range names {
		s, err := twophase.Inspect(ctx, d.node, name)
		if err != nil {
			return nil, err
		}
		v.Rows = append(v.Rows, r.visibleCoordinator(s))
	}
	return v, err
}

// visibleCoordinator hides the participants' errors, which may name hosts and roles or quote data.
func (r request) visibleCoordinator(s twophase.Status) coordinatorRow {
	if !r.readValues {
		const hidden = "(hidden)"
		for i, d := range s.Report.InDoubt {
			if d.Err != "" {
				s.Report.InDoubt[i].Err = hidden
			}
		}
		for i := range s.Report.Unreachable {
			s.Report.Unreachable[i].Err = hidden
		}
	}
	committing := len(s.Decided)
	slices.SortStableFunc(s.Decided, func(a, b twophase.Decided) int { return cmp.Compare(len(b.Lost), len(a.Lost)) })
	s.Decided = s.Decided[:min(committing, pageSize)]
	return coordinatorRow{s, committing}
}
