// Package bugtest simulates a bug in the state machine. Only tests import it.
package bugtest

import (
	"bytes"
	"sync/atomic"

	"github.com/clatter-go/clatter/internal/machine"
)

var active atomic.Pointer[string]

// The hook is set before any machine runs, so that machines can read it without synchronization.
func init() {
	machine.Fault = func(data []byte) {
		if marker := active.Load(); marker != nil && bytes.Contains(data, []byte(*marker)) {
			panic(*marker)
		}
	}
}

// Inject makes every machine of the process panic after it has carried out a command that contains
// marker, and in a query whose name contains it, until remove is called.
func Inject(marker string) (remove func()) {
	active.Store(&marker)
	return func() { active.Store(nil) }
}
