package consensus

import (
	"fmt"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/permit"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/outcome/base"
)

// CompactedError ends a watch that would miss changes, because the cluster does not have the history
// from which it would continue. It matches [ErrCompacted]. A new watch starts with the current state.
type CompactedError struct {
	// Oldest is the revision from which a watch can resume, or 0 if the topic keeps no history.
	// It converts to a kv.Rev.
	Oldest command.Rev
}

// Error says where the history begins.
func (e *CompactedError) Error() string {
	return fmt.Sprintf("%v: it begins after revision %d. Start a new watch from the present state", ErrCompacted, e.Oldest)
}

// Is reports whether target is [ErrCompacted].
func (e *CompactedError) Is(target error) bool { return target == ErrCompacted }

// StaleError reports a stale read for which no replica in reach is recent enough. It matches
// [ErrStale]. Its revisions convert to kv.Rev.
type StaleError struct {
	// Age is the most that the newest of those replicas can be behind. It is [AnyAge] if the
	// replica has not reached a leader since it started.
	Age     time.Duration
	MaxAge  time.Duration // the age that the read allowed
	Rev     command.Rev   // the revision of that replica
	AtLeast command.Rev   // the revision that the read required
}

// Error says how old the replica is, and what the read required.
func (e *StaleError) Error() string {
	if e.Rev < e.AtLeast {
		return fmt.Sprintf("%v: it is at revision %d, and %d was asked for", ErrStale, e.Rev, e.AtLeast)
	}
	if e.Age == AnyAge {
		return fmt.Sprintf("%v: it has not been in touch since its start, and %v was asked for", ErrStale, e.MaxAge)
	}
	return fmt.Sprintf("%v: it may be %v old, and %v was asked for", ErrStale, e.Age.Round(time.Millisecond), e.MaxAge)
}

// Is reports whether target is [ErrStale].
func (e *StaleError) Is(target error) bool { return target == ErrStale }

// SeatError reports that the cluster refused to change its voters or its leader. The steps taken
// until then remain, and are safe.
type SeatError struct {
	Order  string // promote, demote, remove, transfer or decommission
	Node   string // the node that the order named
	Reason string
}

// Error says what was refused, and why.
func (e *SeatError) Error() string {
	return fmt.Sprintf("%s %s: refused: %s", e.Order, display.Text(e.Node), display.Text(e.Reason))
}

// DeniedError says which permission a request lacked. Nothing happened. It matches [ErrDenied].
type DeniedError struct {
	Node   string        // the node that made the request
	Action permit.Action // a node.Action, such as "write"
	Kind   permit.Kind   // a node.Kind, such as "key"
	Name   string        // empty for the kind "cluster"
	Prefix bool          // the request was for every name that begins with Name
	Site   string        // empty for this cluster
	Reason string        // the text of the error that node.Config.Authorize returned
}

// Error names the node and the permission.
func (e *DeniedError) Error() string { return (*base.Denial)(e).Text(display.Quote, display.Text) }

// Is reports whether target is [ErrDenied].
func (e *DeniedError) Is(target error) bool { return target == ErrDenied }

// VersionError reports an operation that needs a higher cluster version, and the nodes that keep
// the cluster below it. Nothing happened. It matches [ErrVersion].
type VersionError struct {
	// Need is the version that the operation requires, and Have that of the cluster.
	Need, Have int

	// Blockers are sorted by name. There are none if the cluster is only waiting for FinalizeAfter
	// to pass.
	Blockers []Blocker
}

// Blocker is a node that keeps the cluster from moving to a higher version.
type Blocker struct {
	Node       string `msgpack:"n"`
	BuildLevel int    `msgpack:"l"` // the highest version that its build supports; 0 if unknown
	Reason     string `msgpack:"r"` // why it blocks and what to do, for people
}

// Error names both versions and the first ten blockers.
func (e *VersionError) Error() string {
	text := fmt.Sprintf("cluster version %d is required, but the cluster is at version %d", e.Need, e.Have)
	if len(e.Blockers) == 0 {
		return text + ": every node supports it, so call Admin.Finalize or wait for Config.FinalizeAfter"
	}
	return text + ": " + base.DescribeBlockers(len(e.Blockers), func(i int) (string, string) { return e.Blockers[i].Node, e.Blockers[i].Reason })
}

// Is reports whether target is [ErrVersion].
func (e *VersionError) Is(target error) bool { return target == ErrVersion }

// EndedError is why a session has ended that an operator closed. It matches [ErrSessionExpired].
type EndedError struct{ Reason string }

// Error says so, with the reason.
func (e *EndedError) Error() string {
	return fmt.Sprintf("%v: an operator closed the session: %s", ErrSessionExpired, display.Text(e.Reason))
}

// Is reports whether target is [ErrSessionExpired].
func (e *EndedError) Is(target error) bool { return target == ErrSessionExpired }
