package app

import (
	"math"

	"github.com/clatter-go/clatter/internal/command"
)

// With a MaxHold, members take turns at a name, as in fair queueing: each has at most one request
// in a turn, so neither many waits nor a preference keep another member out. The machine serves
// higher scores first. A score is the turn, which counts down, and then the preference.

const (
	preferenceBits = 32
	firstTurn      = math.MaxUint32
	placesAWork    = 256
)

func (a *App) takesTurns() bool { return a.rules >= SecondRules && a.charter.MaxHold > 0 }

// switchTurns follows a change of the rules or the charter. Existing waits keep their order.
func (a *App) switchTurns(tookTurns bool) {
	switch {
	case tookTurns == a.takesTurns():
	case tookTurns:
		a.machine.ResetScores(0)
	default:
		a.machine.ResetScores(firstTurn << preferenceBits)
	}
}

// score puts a request in the turn after the current one and after its member's last.
func (a *App) score(c *caller, m *command.Acquire) uint64 {
	after, places := uint64(firstTurn), 0
	for _, name := range append([]string{m.Name}, m.More...) {
		seen := map[string]bool{}
		for p := range a.machine.Places(m.Space, name) {
			// A member's first wait, if it is for several locks, may have its turn from another name.
			// Overtaking it could starve it.
			if len(seen) == 0 || p.Node == c.Name || (p.Several && !seen[p.Node]) {
				after = min(after, p.Score>>preferenceBits)
			}
			seen[p.Node] = true
			places++
		}
	}
	c.work += places / placesAWork
	if after == 0 { // the name has not been free for four billion turns
		a.machine.ResetScores(firstTurn << preferenceBits)
		after = firstTurn
	}
	return (after-1)<<preferenceBits | min(m.Score, math.MaxUint32)
}
