package durable

import (
	"slices"

	"github.com/clatter-go/clatter/internal/command"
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
		var stats command.QueueStats
		res, err := d.engine.Ledger.Query(d.engine.Ctx, &command.Query{Kind: command.QueryStats, Name: d.Name, N: 1})
		if err == nil && res.Code == command.OK && command.Decode(res.Body, &stats) == nil {
			d.WarnOfLosses(int(stats.LostTogether))
		}
	})
}
