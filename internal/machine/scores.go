package machine

import (
	"iter"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/locktable"
)

// This file lets Byzantine mode order the waits of a name by scores of its own.

// Place describes a hold or a wait at one name.
type Place = locktable.Place

// Places yields the holders of a name, and then its waits in order.
func (m *Machine) Places(space command.Space, name string) iter.Seq[Place] {
	return m.locks.Places(space, name)
}

// ResetScores gives all holds and waits one score, which keeps their order. It
// changes the state, so every replica must call it after the same entry.
func (m *Machine) ResetScores(score uint64) { m.locks.ResetScores(score) }
