package consensus

import (
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/outcome"
)

// CompactedError ends a watch. A new watch starts with the current state.
type CompactedError struct {
	Oldest machine.Rev // the watch can resume from here; 0 if the topic keeps no history
}

// Error says where history begins.
func (e *CompactedError) Error() string { return (*outcome.CompactedError)(e).Error() }

// Is reports whether target is ErrCompacted.
func (e *CompactedError) Is(target error) bool { return (*outcome.CompactedError)(e).Is(target) }

// StaleError has the newest replica's Age and Rev, and the read's MaxAge and AtLeast. Age is
// [AnyAge] if the replica has not reached a leader yet.
type StaleError outcome.StaleError

// Error says how old the state is and what was asked for.
func (e *StaleError) Error() string { return (*outcome.StaleError)(e).Error() }

// Is reports whether target is ErrStale.
func (e *StaleError) Is(target error) bool { return (*outcome.StaleError)(e).Is(target) }

// SeatError has the Reason why an Order, such as promote, was refused for a Node. The steps
// taken until then remain, and are safe.
type SeatError outcome.SeatError

// Error says what was refused, and why.
func (e *SeatError) Error() string { return (*outcome.SeatError)(e).Error() }

// DamagedError reports a corrupt File, with the Offset and the Reason.
type DamagedError outcome.DamagedError

// Error names the file and what to do.
func (e *DamagedError) Error() string { return (*outcome.DamagedError)(e).Error() }

// Unwrap returns the error of the log or the snapshot, if there is one.
func (e *DamagedError) Unwrap() error { return (*outcome.DamagedError)(e).Unwrap() }

// VersionError has the versions Need and Have, and the Blockers by name. There are none if the
// cluster only waits for FinalizeAfter.
type VersionError = outcome.VersionError

// Blocker is a Node that holds the version back, its BuildLevel and Reason.
type Blocker = outcome.Blocker

// DeniedError has the Node, the Action, Kind, Name, Prefix and Site that it lacks, and the Reason.
type DeniedError = outcome.DeniedError
