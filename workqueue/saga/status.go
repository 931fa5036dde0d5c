package saga

import (
	"fmt"
	"slices"

	"github.com/clatter-go/clatter/internal/display"
)

// Status says how far a run has come.
type Status uint8

// The statuses of a run.
const (
	Running Status = iota + 1 // going forward
	Undoing                   // going back
	Done                      // every step succeeded
	Undone                    // every step that may have had an effect is undone
	Stuck                     // waiting for an operator
)

var statusNames = []string{"unknown", "running", "undoing", "done", "undone", "stuck"}

// String returns the name of the status in lower case.
func (s Status) String() string {
	if int(s) >= len(statusNames) {
		return fmt.Sprintf("Status(%d)", uint8(s))
	}
	return statusNames[s]
}

// MarshalText returns the same name as String.
func (s Status) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText accepts the names that String returns.
func (s *Status) UnmarshalText(text []byte) error {
	i := slices.Index(statusNames, string(text))
	if i < 0 {
		return invalid("the status "+display.Quote(string(text)), "is not running, undoing, done, undone or stuck")
	}
	*s = Status(i)
	return nil
}
