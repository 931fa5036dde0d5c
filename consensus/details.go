package consensus

import "github.com/clatter-go/clatter/consensus/outcome"

// UnknownError reports a call that was sent and not answered. It matches [ErrUnknown].
// See [outcome.UnknownError] for its methods, and [Retry].
type UnknownError = outcome.UnknownError

// CompactedError ends a watch that would miss changes. It matches [ErrCompacted].
// See [outcome.CompactedError] for its fields.
type CompactedError = outcome.CompactedError

// StaleError reports that no replica in reach is recent enough for a read. It matches [ErrStale].
// See [outcome.StaleError] for its fields.
type StaleError = outcome.StaleError

// SeatError reports a refused change of the voters or the leader. See [outcome.SeatError] for its fields.
type SeatError = outcome.SeatError

// DamagedError reports a corrupt file in the data directory. See [outcome.DamagedError] for its fields.
type DamagedError = outcome.DamagedError

// VersionError reports that the cluster version is too low. It matches [ErrVersion].
// See [outcome.VersionError] for its fields.
type VersionError = outcome.VersionError

// Blocker is a node that holds the cluster version back. See [outcome.Blocker] for its fields.
type Blocker = outcome.Blocker

// DeniedError reports a missing permission. It matches [ErrDenied]. See [outcome.DeniedError] for its fields.
type DeniedError = outcome.DeniedError
