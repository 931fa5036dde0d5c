package soak

import (
	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

// checkTwoPhase requires that all parts of a transaction commit or none, as its caller was told.
func checkTwoPhase(h *History, fail report) {
	if !h.complete() {
		return
	}
	parts := len([]string{event.Orders, event.Stock, event.DecisionKey})
	branches := group(h.ok(event.Branch), byID)
	for _, e := range h.all(event.Commit) {
		states, evidence := group(branches[e.ID], byValue), append(branches[e.ID], e)
		switch committed := len(states[event.Committed]); {
		case states[event.Prepared] != nil:
			fail("a branch stays prepared", evidence...)
		case committed != 0 && committed != parts:
			fail("a transaction committed in part", evidence...)
		case e.Result != event.Unknown && (committed == parts) != (e.Result == event.OK):
			fail("the caller was told the wrong outcome", evidence...)
		}
	}
}
