package hooks

import "github.com/clatter-go/clatter/internal/command"

// Op is the kind of a call: a [command.Op], or one of the reads.
type Op uint8

// Reads use numbers that no command has.
const (
	Read      Op = 0
	StaleRead Op = 255
)

// String returns the name that hooks and metrics use, or "other". A batch has the name of its parts.
func (op Op) String() string {
	switch op {
	case Read:
		return "read"
	case StaleRead:
		return "stale_read"
	default:
		return command.Op(op).Name()
	}
}
