package soak

import (
	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

// sagaPlan is the only way that a run can go.
type sagaPlan struct {
	sees          map[string]string // the state that each call is given
	status, state string
}

func planOf(run int64) sagaPlan {
	if event.SagaFails(run) {
		return sagaPlan{map[string]string{"a": "", "b": "a", "c": "ab", "C": "ab", "B": "abC", "A": "abCB"}, "undone", "abCBA"}
	}
	return sagaPlan{map[string]string{"a": "", "b": "a", "c": "ab"}, "done", "abc"}
}

// checkSagas requires that each run ends with all steps done, or undone in reverse order. It takes the
// order from the state that the calls saw, because a node that has lost a run can make a call late.
func checkSagas(h *History, fail report) {
	calls, ends := h.ok(event.SagaCall), h.ok(event.SagaEnd)
	for _, e := range calls {
		if state, planned := planOf(e.N).sees[e.Key]; !planned || e.Value != state {
			fail("a call is out of order", e)
		}
	}
	callsOf := group(calls, byN)
	for _, e := range ends {
		switch plan, made := planOf(e.N), startedBy(callsOf[e.N], e.End); {
		case e.Key == "stuck" && lostThreeNodes(made):
		case e.Key != plan.status || e.Value != plan.state:
			fail("a run has the wrong outcome", e)
		case len(group(made, byKey)) < len(plan.sees):
			fail("a run skipped a call", e)
		}
	}
	ended := group(ends, byN)
	for _, e := range h.ok(event.SagaStart) {
		if ended[e.N] == nil && h.complete() {
			fail("a run is lost", e)
		}
	}
}

// lostThreeNodes reports whether a run's last call was made three times, after which it may be stuck.
func lostThreeNodes(calls []event.Event) bool {
	return len(calls) > 0 && len(group(calls, byKey)[calls[len(calls)-1].Key]) >= 3
}
