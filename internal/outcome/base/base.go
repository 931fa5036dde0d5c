// Package base has the texts that the error types of package consensus share with internal/outcome,
// which creates such errors and therefore lies above them.
package base

import (
	"fmt"
	"strings"
)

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
