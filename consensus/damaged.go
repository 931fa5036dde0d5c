package consensus

import (
	"fmt"

	"github.com/clatter-go/clatter/internal/seam/hidden"
)

// DamagedError reports a file in the data directory that does not hold what the node wrote.
type DamagedError struct {
	File   string
	Offset int64 // 0 for a file that has one checksum for all of its bytes
	Reason string

	hiddenCause `yaml:"-"`
}

type hiddenCause = hidden.Field[error]

// Error names the file and the next step.
func (e *DamagedError) Error() string {
	if cause := e.Unwrap(); cause != nil {
		return cause.Error()
	}
	return fmt.Sprintf("%s is damaged at byte %d (%s): the disk lost what this node had promised; "+
		"keep the directory, check its disk and mount, and run 'clatter doctor' before you replace this node",
		e.File, e.Offset, e.Reason)
}

// Unwrap returns the error with which the log or the snapshot was read, or nil if there is none.
func (e *DamagedError) Unwrap() error { return *hidden.Of(&e.hiddenCause) }
