package outcome

import (
	"errors"
	"fmt"
	"strings"
)

// ErrVersion reports that an operation needs a higher cluster version. Nothing has happened.
// The error is a *[VersionError].
var ErrVersion = errors.New("the cluster version is too low")

// VersionError says which cluster version an operation needs, and which nodes keep the cluster
// below it. It Is [ErrVersion].
type VersionError struct {
	Need, Have int

	// Blockers are sorted by name. There are none if the cluster is only waiting for FinalizeAfter
	// to pass.
	Blockers []Blocker
}

// Blocker is a node that keeps the cluster from moving to a higher version.
type Blocker struct {
	Node       string `msgpack:"n"`
	BuildLevel int    `msgpack:"l"` // the highest version that its build supports; 0 if unknown
	Reason     string `msgpack:"r"` // why it blocks and what to do, for people
}

// Error names both versions and the first ten blockers.
func (e *VersionError) Error() string {
	text := fmt.Sprintf("cluster version %d is required, but the cluster is at version %d", e.Need, e.Have)
	if len(e.Blockers) == 0 {
		return text + ": every node supports it, so call Admin.Finalize or wait for Config.FinalizeAfter"
	}
	return text + ": " + DescribeBlockers(e.Blockers)
}

// Is makes the error an ErrVersion.
func (e *VersionError) Is(target error) bool { return target == ErrVersion }

// DescribeBlockers lists the first ten blockers with their reasons.
func DescribeBlockers(blockers []Blocker) string {
	const shown = 10
	var parts []string
	for _, b := range blockers[:min(len(blockers), shown)] {
		parts = append(parts, b.Node+" "+b.Reason)
	}
	if len(blockers) > shown {
		parts = append(parts, fmt.Sprintf("and %d more", len(blockers)-shown))
	}
	return strings.Join(parts, "; ")
}
