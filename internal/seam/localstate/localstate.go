// Package localstate is the interface between a node's replica and its automatic backups.
package localstate

import (
	"context"
	"io"
	"iter"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/forming"
	"github.com/clatter-go/clatter/internal/machine"
)

// Position describes a replica. It is zero on a node without one.
type Position struct {
	machine.Numbers // Rev is that of the last change

	Cluster uint64    // identifies the bootstrap
	Index   uint64    // of the last applied entry
	Current time.Time // all that was committed before this time is applied; zero if unknown
	Voters  int       // their number, as far as the replica has applied changes

	Uptime time.Duration // for which the cluster has had a leader, up to the last applied entry

	StateBytes  int64 // the estimate that counts against memory_bytes
	MemoryLimit int64 // memory_bytes, or 0 if it is unset

	MemoryDerived bool // the voters have derived MemoryLimit from their memory

	Votes      bool
	Leads      bool
	Leaderless bool
	Unseeded   bool // the cluster serves nothing until Replica.SeedPieces has succeeded
	FromClock  bool // its first state is empty, with numbers from the clock, so seeding it needs no store
	BeganLarge bool // it was bootstrapped for a version without small numbers
	Unused     bool // this node has led since the first state, and has taken no command but those of sessions and memory_bytes
	Removed    bool // the node is leaving, and its replica no longer follows the log
}

// Gate lets the leader of a strict cluster serve calls. It belongs to one leadership term, and starts closed.
type Gate interface {
	// Set keeps the gate open until a time, which may have passed. reason says why that time is not
	// later, for the errors of calls that wait. It is "" if nothing has failed.
	Set(until time.Time, reason string)
}

// Replica gives access to the state that this node has applied.
type Replica interface {
	Position() Position

	// Occupancy says what holds the memory of a full cluster. It returns nil if there is room, or no replica.
	Occupancy() *machine.Occupancy

	// Changed returns a channel that is closed when the replica's role may have changed.
	Changed() <-chan struct{}

	// Copy writes the applied state to the writer that to returns. It needs no quorum.
	Copy(ctx context.Context, to func(index uint64, rev command.Rev, size int64) (io.Writer, error)) error

	// Fetch is Copy for the replica of the named node, on behalf of a user: permissions apply.
	Fetch(ctx context.Context, node string, to func(index uint64, rev command.Rev, size int64) (io.Writer, error)) error

	// SeedVersion returns the cluster version with which the new cluster that this node leads is to start:
	// that of its backup or, for a backupVersion of 0, the highest that its members support.
	SeedVersion(ctx context.Context, backupVersion int) int

	// SeedPieces raises the cluster that this node leads to a version, and restores the pieces of a backup as its
	// first state. It fails if the cluster has a state already.
	SeedPieces(ctx context.Context, version int, pieces iter.Seq[*command.Restore]) error

	// Explain says why SeedPieces has not succeeded yet, for the errors of calls that wait.
	Explain(reason string)

	// Gate returns nil unless this node leads and is configured to have a gate.
	Gate() Gate

	// Suspension says why the leader is paused or its gate is closed, if this node knows that.
	Suspension() error

	// StepDown starts to move the leadership to another voter, if this node leads and there is one.
	StepDown()

	// Seal is called after the node has tried to hand over its vote. If the cluster may end with this
	// replica, Seal stops it from acknowledging anything more. complete says that no other replica
	// has acknowledged a later write.
	Seal() (sealed, complete bool)

	// Standing describes this node and its group.
	Standing() forming.Standing

	// Inherit records what the store says about the lineage of a group, if this node belongs to it.
	Inherit(forming.Group, forming.Lineage)

	// Members returns the advertised addresses of the voters and standbys, and the longest lease in use.
	Members() (addrs []string, lease time.Duration)

	// Ask returns the standings of the nodes that answer at addrs. The question changes nothing there.
	Ask(ctx context.Context, addrs []string) []forming.Standing

	// Obey acts on a verdict about the group own and the latest claim in the store, unless this node has left own.
	Obey(v forming.Verdict, own forming.Group, rival forming.Standing)

	// Confirm records that the store shows own as its latest group, which ends a pause.
	Confirm(own forming.Group)

	// LeftBehind reports whether this replica keeps its state without a leader, beside another group that serves.
	LeftBehind() bool

	// Superseded returns a context that is cancelled, with the reason as its cause, when this node must stop
	// because another group has taken the place of its own.
	Superseded() context.Context

	// UseStore sets the store that is asked before this node continues a cluster that has lost its majority.
	UseStore(Store)

	// ConfirmLoss declares, on behalf of a user, that the nodes that do not answer have stopped.
	ConfirmLoss(ctx context.Context) error

	// AllowRestore declares, on behalf of a user, that the cluster in the backup store will not return.
	AllowRestore(ctx context.Context) error

	// RestoreAllowed reports whether this node has recently been told that.
	RestoreAllowed() bool
}

// Continuation is what is left of a cluster that has lost its majority, and the group that is to continue it.
type Continuation struct {
	Group   forming.Group   // that is to continue it
	Lineage forming.Lineage // of that group; Origin is 0 until a state is found

	// State returns the state, which the caller may change. It is nil if there is none. It is a function
	// so that a large state is copied only if it is the newest.
	State   func(context.Context) (*machine.Machine, error)
	Source  string    // of State, for the log
	Current time.Time // State has all that was committed before this time

	// Index and Numbers are the highest that the cluster is known to have reached.
	Index   uint64
	Numbers machine.Numbers
}

// Store is a backup store, as a node sees it that may continue a cluster that has lost its majority.
type Store interface {
	// LastClaim looks once at the claim of the group that has used the store last. The silence that it
	// reports grows from call to call.
	LastClaim(ctx context.Context) (forming.Claim, error)

	// Continue takes the next generation for the group of r, and with fromStore replaces its
	// state by the newest backup. After an error the group must not start.
	Continue(ctx context.Context, r Continuation, fromStore bool) (Continuation, error)

	// Abandon removes the claim of a group that Continue has prepared and that does not start. It would
	// otherwise stop the earlier group, if that recovers.
	Abandon(context.Context, Continuation) error
}
