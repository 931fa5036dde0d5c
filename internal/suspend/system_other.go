//go:build !linux && !darwin

package suspend

import "time"

// suspended is unknown here: the time of a suspend is not counted, and an owner
// that wakes up believes for up to 0.9 TTL more. Only fences protect then.
func suspended() time.Duration { return 0 }
