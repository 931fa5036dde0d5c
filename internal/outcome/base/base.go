// Package base has what the public error types of consensus/outcome share with internal/outcome,
// which creates such errors and therefore lies above them.
package base

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"time"
)

// The sentinels that the error types match. Package consensus documents them.
var (
	ErrUnknown     = errors.New("outcome unknown")
	ErrOutcomeLost = errors.New("the outcome can no longer be known")
	ErrStale       = errors.New("no reachable replica is recent enough")
	ErrCompacted   = errors.New("the requested history is not available")
	ErrVersion     = errors.New("the cluster version is too low")
	ErrDenied      = errors.New("permission denied")
)

// AnyAge is the MaxAge of a read that may be arbitrarily old.
const AnyAge = time.Duration(math.MaxInt64)

// DescribeBlockers lists the first ten of n nodes that block a cluster version, with their reasons.
func DescribeBlockers(n int, blocker func(i int) (node, reason string)) string {
	const shown = 10
	var parts []string
	for i := range min(n, shown) {
		node, reason := blocker(i)
		parts = append(parts, node+" "+reason)
	}
	if n > shown {
		parts = append(parts, fmt.Sprintf("and %d more", n-shown))
	}
	return strings.Join(parts, "; ")
}
