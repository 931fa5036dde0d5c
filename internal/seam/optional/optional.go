// Package optional names the methods that this module's own types have beyond a released interface, which cannot gain
// any. The package that needs them asserts one of these at run time, and each implementation does so at compile
// time, so that a renamed method cannot silently turn a feature off.
//
// A type parameter stands for a type of a package that imports this one.
package optional

import (
	"context"
	"net/netip"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/flow"
)

// Versioned is a session.Cluster or a workqueue.Ledger that can check the cluster version without a query.
type Versioned interface {
	RequireVersion(ctx context.Context, need int) error
}

// Starter is a session.Cluster that can queue a command without waiting for it.
type Starter interface {
	Start(cmd command.Cmd, linger bool) func(context.Context) (command.Result, error)
}

// LateSigner is a session.Cluster that asks for a command's sequence number only when it sends the command.
type LateSigner interface {
	DoUnsigned(ctx context.Context, cmd command.Cmd, by flow.Signer) (command.Result, error)
}

// SessionOwner is a workqueue.Ledger that reveals the session of its Do, as a workqueue.Claimer. Without it, a process
// that only submits declares its settings once, and not again after it has lost that session.
type SessionOwner[Claimer any] interface {
	Own(ctx context.Context) (Claimer, error)
}

// RemoteWorkers is a workqueue.Ledger whose workers are other programs. They declare no settings, and do not see a
// context end.
type RemoteWorkers interface{ RemoteWorkers() }

// RelayedGossip is a service.Host in another site. It lists no members, and yields a Synced event when the
// answers of NodeDown change.
type RelayedGossip interface {
	NodeDown(name string, boot uint64) bool
}

// Seeds is a consensus.Roster that knows more about its seeds and its load; see the same methods of membership.List.
type Seeds interface {
	Backoff() time.Duration
	ListedSeeds() ([]netip.AddrPort, time.Time)
	Forwards() map[netip.AddrPort][]netip.AddrPort
	Rejoin(seed netip.AddrPort)
}

// Strangers is a consensus.Roster that keeps the nodes of other clusters out of Peers, and lists them separately.
type Strangers[Peer any] interface{ Strangers() []Peer }

// Recaller is a session.Holder that retains a lock, and gives it back when another request wants it.
type Recaller interface{ Recall() }

// Leaver is a session.Holder that can be stopped and released while its session goes on.
type Leaver interface {
	// Stop tells the holder to stop. The cluster keeps the hold.
	Stop()
	// StopWhenIdle is Stop, but spares the functions under Do that depend on the hold.
	StopWhenIdle()
	// InHandler reports whether a task handler that has not returned took the hold.
	InHandler() bool
	// InUse reports whether a function or handler that has not returned runs under the hold, or took it.
	InUse() bool
	// TimeToStop returns how much longer a holder that was told to stop may take. It is 0 if the holder
	// was not told, or has unlocked.
	TimeToStop() time.Duration
	// Abandon releases the hold in the background once its TimeToStop is over, if it was stopped and is not in use.
	Abandon()
	// Election returns the name of the election, or "" if the hold is not a leadership.
	Election() string
}

// StrangerBook is a transport.AddressBook that knows the nodes of other clusters.
type StrangerBook[Peer any] interface{ IsStranger(Peer) bool }

// PeerConn is a net.Conn of the transport, which knows the node at its other end.
type PeerConn[Peer any] interface{ Peer() Peer }

// FailoverFilter is a service.Host whose catalogue fails over only for some services.
type FailoverFilter interface{ FailsOver(service string) bool }
