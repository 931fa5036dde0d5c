package consensus

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/seam/hidden"
)

// Guard names a hold or a leadership inside a transaction, which is then refused
// unless that is still current. It is opaque: take it from Guarded.
type Guard struct{ hiddenGuard }

type hiddenGuard = hidden.Field[guard]

var _ hiddenGuard // the linter does not see its use in another package

// guard is written and read only by package lease.
type guard struct {
	Hold    command.Guard
	Session any // a *lease.Session, whose package imports this one
}

// Guarded is what a transaction can depend on: [lock.Hold] and [election.Leadership] are.
type Guarded interface{ Guard() Guard }
