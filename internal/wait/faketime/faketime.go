// Package faketime tells test helpers whether they run in a bubble of testing/synctest.
package faketime

import (
	"strings"
	"time"
)

// Active reports whether the caller is in a bubble, whose clock has no monotonic reading. The date does not show
// that, because a test can sleep for decades, and a real clock may be unset.
func Active() bool { return !strings.Contains(time.Now().String(), " m=") }
