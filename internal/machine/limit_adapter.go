package machine

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/limittable"
)

// limitPart gives the limiter table its place in Machine.parts.
type limitPart struct{ *limittable.Table }

func (p limitPart) due(a *apply) { p.Due(&a.Step) }

func (p limitPart) next() (clock uint64, some bool) { return p.Next() }

// ended does nothing: a lease ends by time alone, whatever becomes of its owner's session.
func (limitPart) ended(*apply, command.SessionID, bool) {}

// startLimiterUse is a migration to version 2.
func startLimiterUse(m *Machine, clock uint64, _ int64) { m.limits.StartUse(clock) }
