// Package localstate is the interface between a node's replica and its automatic backups.
package localstate

import (
	"context"
	"io"
	"time"

	"github.com/clatter-go/clatter/internal/command"
)

// Position describes a replica. It is zero on a node without one.
type Position struct {
	Cluster uint64      // identifies the bootstrap
	Index   uint64      // of the last applied entry
	Rev     command.Rev // of the last change
	Current time.Time   // all that was committed before this time is applied; zero if unknown

	Leads      bool
	Leaderless bool
	Unseeded   bool // the cluster serves nothing until Replica.Seed has succeeded
}

// Replica gives access to the state that this node has applied.
type Replica interface {
	Position() Position

	// Changed returns a channel that is closed when the replica's role may have changed.
	Changed() <-chan struct{}

	// Copy writes the applied state to the writer that to returns. It needs no quorum.
	Copy(ctx context.Context, to func(index uint64, rev command.Rev, size int64) (io.Writer, error)) error

	// Fetch is Copy for the replica of the named node, on behalf of a user: permissions apply.
	Fetch(ctx context.Context, node string, to func(index uint64, rev command.Rev, size int64) (io.Writer, error)) error

	// SeedVersion returns the cluster version of the new cluster that this node leads. Seed raises it to
	// that of the backup if necessary.
	SeedVersion(ctx context.Context) int

	// Seed restores a backup, as machine.Backup encodes it, as the first state of the cluster that this
	// node leads. It fails if the cluster has a state already.
	Seed(ctx context.Context, backup []byte) error

	// Explain says why Seed has not succeeded yet, for the errors of calls that wait.
	Explain(reason string)

	// Seal is called after the node has tried to hand over its vote. If the cluster may end with this
	// replica, Seal stops it from acknowledging anything more. complete says that no other replica
	// has acknowledged a later write.
	Seal() (sealed, complete bool)

	// OnLoss sets the function that is asked before this node continues a cluster that has lost its majority.
	OnLoss(Consult)

	// ConfirmLoss declares, on behalf of a user, that the nodes that do not answer have stopped.
	ConfirmLoss(ctx context.Context) error
}

// Remains is what is left of a cluster that has lost its majority.
type Remains struct {
	Cluster uint64
	State   []byte    // as machine.Machine.Encode returns it; nil if there is none
	Source  string    // of State, for the log
	Current time.Time // State has all that was committed before this time

	// Index and Incarnation are the highest that the cluster is known to have reached.
	Index, Incarnation uint64
}

// Consult adds what a backup store knows to the remains. After an error the cluster must not continue yet.
type Consult func(context.Context, Remains) (Remains, error)
