package tasktable

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

func (t *Table) runNow(a *table.Step, c *command.RunNow) command.Result {
	x := t.task(c.ID)
	switch {
	case x == nil || x.queue.settings.Queue != c.Queue:
		return command.Result{Code: command.NotFound}
	case x.place >= command.StateStopping:
		return command.Result{Code: command.Conflict, Body: a.Encode(new(x.result()), 64)}
	case x.place == command.StateRunning, x.more == nil, x.place == command.StateReady && len(x.constraints().Excluded) == 0:
	case x.place == command.StateBlocked:
		x.changing()
		x.more.at = 0
		x.queue.readmit(x)
	default:
		t.move(x, command.StateNone, nil)
		x.more.at = 0
		x.queue.readmit(x)
		t.enter(a, x, command.StateScheduled)
	}
	return command.Result{}
}
