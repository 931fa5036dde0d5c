package crontable

import (
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// Pause stops the ticks.
func (e *Schedule) Pause(wall int64) {
	e.Paused = true
	if e.stored != nil {
		e.Checked(wall, false)
	}
}

// Unpause continues a paused schedule. The ticks of the pause are not caught up.
func (e *Schedule) Unpause(wall int64) {
	if !e.Paused {
		return
	}
	e.Paused, e.Last, e.Next = false, max(e.Last, wall), max(e.Next, wall)
	if e.stored != nil {
		e.Next = wall
		e.Checked(wall, false)
	}
}

// NoteControl changes the stamp, so that whoever sends the ticks reads the schedule again.
func (e *Schedule) NoteControl(a *table.Step) {
	e.Controlled = a.NewID()
	e.queue.table.noteStamp(e)
}
