package nodetest

import (
	"strings"
	"time"
)

// inBubble reports whether the caller is in a bubble of testing/synctest, whose clock has no monotonic reading. The date
// does not show that, because a test can sleep for decades, and a real clock may be unset.
func inBubble() bool { return !strings.Contains(time.Now().String(), " m=") }
