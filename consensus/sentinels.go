package consensus

import "github.com/clatter-go/clatter/internal/outcome"

var (
	// ErrNoQuorum reports that nothing happened: no attempt of the call can have reached the log.
	ErrNoQuorum = outcome.ErrNoQuorum
	// ErrContended reports that a call's context ended after most of its time had gone on conflicts with
	// other writers. Nothing happened, so the error also matches ErrNoQuorum; test for ErrContended first.
	// The text counts the conflicts and names the key.
	ErrContended = outcome.ErrContended
	// ErrUnknown reports that the command may have happened. The error is an *UnknownError.
	ErrUnknown = outcome.ErrUnknown
	// ErrOutcomeLost comes with ErrUnknown when Retry cannot help: the session has ended, or the
	// answer was discarded. A call with a OnceKey can still be made again.
	ErrOutcomeLost = outcome.ErrOutcomeLost
	// ErrKeyTaken reports a OnceKey that was used with another payload. Nothing happened.
	ErrKeyTaken = outcome.ErrKeyTaken
	// ErrSessionExpired reports that the session has ended, and with it all that it held.
	ErrSessionExpired = outcome.ErrSessionExpired
	// ErrOverloaded reports a full queue on this node or a full table in the cluster; the text
	// names the limit. Nothing happened. Deleting, unlocking, cancelling and closing free capacity.
	ErrOverloaded = outcome.ErrOverloaded
	// ErrStale reports that no replica in reach is recent enough. The error is a *StaleError.
	ErrStale = outcome.ErrStale
	// ErrCompacted reports that a watch would miss changes. The error is a *CompactedError.
	ErrCompacted = outcome.ErrCompacted
	// ErrVersion reports that the cluster version is too low. The error is a *VersionError.
	ErrVersion = outcome.ErrVersion
	// ErrDenied reports a missing permission. Nothing happened. The error is a *DeniedError.
	ErrDenied = outcome.ErrDenied
	// ErrClosed reports that the node was closed.
	ErrClosed = outcome.ErrClosed
	// ErrInvalid reports arguments that can never work. Nothing was sent.
	ErrInvalid = outcome.ErrInvalid
)

// NothingDone is for primitives: it makes err match [ErrNoQuorum].
func NothingDone(err error) error { return outcome.NothingDone(err) }
