//go:build upgrade && unix

package upgradetest

import "testing"

// requireTextsRefused requires that a node of the checkout refuses every filter by text, and that no task changes,
// while the given node leads. An older leader would ignore the text, and so purge or cancel all tasks.
func requireTextsRefused(t *testing.T, caller, leader *process) {
	t.Helper()
	eventually(t, "calls within one term of "+leader.name, func() bool {
		leader.must("lead")
		before := leader.status()
		caller.must("texts refused")
		return before.Leader == leader.name && leader.status().Term == before.Term
	})
}
