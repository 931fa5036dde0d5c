package consensus

import (
	"fmt"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/seam/hidden"
)

// Guard names a hold or a leadership inside a transaction, which is then refused
// unless that is still current. It is opaque: take it from Guarded.
type Guard struct{ hiddenGuard }

// Format prints the name and the token, whatever the verb, and so keeps the secret of the session out of logs.
func (g Guard) Format(w fmt.State, _ rune) {
	hold := hidden.Of(&g.hiddenGuard).Hold
	_, _ = fmt.Fprintf(w, "guard of %s with token %d", display.Quote(hold.Name), hold.Token)
}

type hiddenGuard = hidden.Field[guard]

// guard is filled in by package lease.
type guard struct {
	Hold    command.Guard
	Session any // a *lease.Session, whose package imports this one
}

// Guarded is what a transaction can depend on: [lock.Hold] and [election.Leadership] are.
type Guarded interface{ Guard() Guard }
