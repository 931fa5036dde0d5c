package crontable

import (
	"slices"

	"github.com/clatter-go/clatter/internal/command"
)

// Repeats reports whether a command begins with a tick that was taken at another instant, from a node with another
// zone database.
func (e *Schedule) Repeats(c *command.LocalTicks) bool {
	return len(c.Locals) > 0 && int64(c.Locals[0]) <= e.Progress.Taken
}

// Advance records the local progress after Last has moved to one of the ticks of a command.
func (e *Schedule) Advance(ticks []uint64, c *command.LocalTicks) {
	e.Progress = command.LocalProgress{}
	if len(c.Locals) > 0 {
		i, _ := slices.BinarySearch(ticks, uint64(e.Last))
		e.Progress = command.LocalProgress{Taken: int64(c.Locals[i]), Expected: c.From(ticks, i+1)}
	}
}

// Expect records the next tick, unless the sender has none or has not seen that it is taken.
func (e *Schedule) Expect(next command.LocalTick) {
	if next.Local > e.Progress.Taken {
		e.Progress.Expected = next
	}
}
