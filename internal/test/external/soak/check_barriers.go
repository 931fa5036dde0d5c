package soak

import (
	"maps"
	"slices"

	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

// checkLatches requires that a latch opens only after enough different nodes have counted down.
func checkLatches(h *History, fail report) {
	counts := group(with(h.all(event.CountDown), event.OK, event.Unknown), byKey)
	for _, e := range h.ok(event.LatchOpen) {
		if len(group(startedBy(counts[e.Key], e.End), event.Event.Node)) < event.Parties {
			fail("a latch opened early", e)
		}
	}
}

// checkBarriers requires that each generation starts with all its parties, and that none gets out while
// another is inside with a valid session.
func checkBarriers(h *History, fail report) {
	generations := group(h.ok(event.Enter), byN)
	unknown := with(h.all(event.Enter), event.Unknown) // each can stand for one missing party
	for _, n := range slices.Sorted(maps.Keys(generations)) {
		parties := generations[n]
		opened, missing := sorted(parties, byEnd)[0].End, event.Parties-len(parties)
		switch {
		case missing < 0:
			fail("a generation has too many parties", parties...)
		case len(startedBy(parties, opened)) < len(parties), len(startedBy(unknown, opened)) < missing:
			fail("a generation started early", parties...)
		default:
			unknown = unknown[missing:]
		}
	}
	inside := group(h.ok(event.Inside), byN)
	for _, exit := range h.ok(event.Exit) {
		for _, e := range inside[exit.N] {
			if exit.End < e.Start {
				fail("a party got out while another was inside", exit, e)
			}
		}
	}
}
