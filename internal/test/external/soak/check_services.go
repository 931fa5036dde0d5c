package soak

import (
	"slices"

	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

// checkServices requires that a lookup lists only instances that were registered as healthy, each once.
// Lists may lag, so it is a matter of progress that they become current.
func checkServices(h *History, fail report) {
	registered := group(h.all(event.Register), byID)
	for _, e := range h.ok(event.Lookup) {
		for i, id := range e.List {
			if len(startedBy(registered[id], e.End)) == 0 {
				fail("an unhealthy or unknown instance is listed", e)
			}
			if slices.Contains(e.List[:i], id) {
				fail("an instance is listed twice", e)
			}
		}
	}
}
