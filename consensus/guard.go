package consensus

import "github.com/clatter-go/clatter/internal/command"

// Guard names a hold or a leadership inside a transaction, which is then refused
// unless that is still current. It is opaque: take it from Guarded.
type Guard struct {
	command.Guard
	Session any // what the hold hangs on. All numbers of a Guard can be the same in another cluster
}

// Guarded is what a transaction can depend on: [lock.Hold] and [election.Leadership] are.
type Guarded interface{ Guard() Guard }
