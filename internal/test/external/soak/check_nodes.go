package soak

import (
	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

// checkNodes requires that the replicas of a site agree, and that no worker has reported a failure.
func checkNodes(h *History, fail report) {
	for _, samples := range group(h.ok(event.Status), event.Event.Site) {
		for index, same := range group(samples, func(e event.Event) uint64 { return e.Status.Applied }) {
			for _, e := range same {
				if index > 0 && e.Status.Hash != same[0].Status.Hash {
					fail("replicas have diverged", same[0], e)
				}
			}
		}
	}
	for _, e := range h.all(event.Failure) {
		fail("a worker failed", e)
	}
}
