package soak

import (
	"github.com/clatter-go/clatter/internal/soak/event"
)

// checkLocks requires increasing tokens, no valid hold after the next grant, and no lost guarded update.
func checkLocks(h *History, fail report) {
	for _, grants := range group(h.ok(event.Lock), byKey) {
		distinct(fail, "a token", grants, byToken)
	}
	for _, events := range group(h.ok(event.Lock, event.Held, event.Fenced), byKey) {
		monotonic(fail, "the holder's token", events, byToken)
	}
	for _, writes := range group(h.ok(event.Fenced), byKey) {
		writes = sorted(writes, byToken)
		for i := 1; i < len(writes); i++ {
			if writes[i].N <= writes[i-1].N {
				fail("a guarded update is lost", writes[i-1], writes[i])
			}
		}
	}
}

// checkOnce requires that all callers of a key get the result of its last run.
func checkOnce(h *History, fail report) {
	runs := group(h.ok(event.OnceRun), byKey)
	for _, same := range runs {
		distinct(fail, "a token", same, byToken)
	}
	for _, e := range h.ok(event.Once) {
		if own := sorted(runs[e.Key], byToken); len(own) == 0 || own[len(own)-1].Value != e.Value {
			fail("a result is not that of the key's last run", append(own, e)...)
		}
	}
}
