package doctor

import (
	"cmp"
	"context"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node/internal/inspect"
)

// longIdle is when an idle group becomes a warning. Until then it may be collecting a day's tasks.
const longIdle = 24 * time.Hour

// readGroups reads the oldest groups of each queue. It goes on after an error, because a role may
// cover only some queues.
func (d *Doctor) readGroups(ctx context.Context, e *examination) (first error) {
	in := inspect.New(d.node)
	for _, q := range e.State.Queues.First {
		groups, err := in.Groups(ctx, q.Name, q.Groups)
		e.groups, first = append(e.groups, groups...), cmp.Or(first, err)
	}
	return first
}

// checkGroups finds groups whose program may have stopped before it closed them.
func (e *examination) checkGroups() {
	for _, g := range e.groups {
		m := g.Members
		if m == nil || m.Closed || m.Pending > 0 || e.now.Sub(m.Active) <= longWait {
			continue
		}
		level, idle := Note, e.now.Sub(m.Active)
		if idle > longIdle {
			level = Warning
		}
		e.reportOn(g.Queue, level, "group_idle",
			"Check whether a program still adds to it. If not, "+Command("groups close", g.Queue, g.ID)+
				" runs its final task, and "+Command("tasks cancel", g.Queue, g.ID)+" drops it.",
			"Group %s of queue %s is not closed, and has had no unfinished member for %s (%s).", g.ID, display.Quote(g.Queue), display.Duration(idle), m)
	}
}
