package consensus

import "github.com/clatter-go/clatter/internal/outcome"

// CompactedError ends a watch. The watch can resume from revision Oldest, which is 0 if the topic
// keeps no history. A new watch starts with the current state.
type CompactedError = outcome.CompactedError

// StaleError has the newest replica's Age and Rev, and the read's MaxAge and AtLeast. Age is
// [AnyAge] if the replica has not reached a leader yet.
type StaleError = outcome.StaleError

// SeatError has the Reason why an Order, such as promote, was refused for a Node. The steps
// taken until then remain, and are safe.
type SeatError = outcome.SeatError

// DamagedError reports a corrupt File, with the Offset and the Reason.
type DamagedError = outcome.DamagedError

// VersionError has the versions Need and Have, and the Blockers by name. There are none if the
// cluster only waits for FinalizeAfter.
type VersionError = outcome.VersionError

// Blocker is a Node that holds the version back, its BuildLevel and Reason.
type Blocker = outcome.Blocker

// DeniedError has the Node, the Action, Kind, Name, Prefix and Site that it lacks, and the Reason.
type DeniedError = outcome.DeniedError
