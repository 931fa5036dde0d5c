package durable

import (
	"slices"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/ask"
)

// checkLosses logs the remedy if tasks of the queue keep losing their workers together. An assignment is only
// the occasion to ask, because its counts include outages, and the task with the most losses may still wait.
func (d *Queue) checkLosses(tasks []command.Assigned) {
	lostTwice := func(t command.Assigned) bool { return t.Lost >= 2 && (!t.Cleared || len(t.Checkpoint) > 0) }
	if !slices.ContainsFunc(tasks, lostTwice) || d.checkingLosses.Swap(true) {
		return
	}
	d.engine.Go(func() {
		defer d.checkingLosses.Store(false)
		if stats, err := d.engine.read(d.engine.Ctx, ask.QueueCounts(d.Name)); err == nil {
			d.WarnOfLosses(int(stats.LostTogether))
		}
	})
}
