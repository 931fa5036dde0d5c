package soak

import (
	"slices"

	"github.com/clatter-go/clatter/internal/test/external/soak/event"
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

// checkRetained requires that only one process uses a token, and only until the next grant.
func checkRetained(h *History, fail report) {
	for _, holds := range group(h.ok(event.Retained), byKey) {
		oneOwner(fail, holds)
		monotonic(fail, "the holder's token", holds, byToken)
	}
}

// checkShards requires one owner for each token, and that no checkpoint is lost or stored by a former owner.
func checkShards(h *History, fail report) {
	for _, writes := range group(h.ok(event.Checkpoint), byKey) {
		oneOwner(fail, writes)
	}
	for _, events := range group(h.ok(event.Checkpoint, event.Resume), byKey) {
		monotonic(fail, "the checkpoint", events, byToken)
	}
}

// oneOwner requires that events with the same token come from the same process.
func oneOwner(fail report, events []event.Event) {
	for _, same := range group(events, byToken) {
		if i := slices.IndexFunc(same, func(e event.Event) bool { return e.Proc != same[0].Proc }); i >= 0 {
			fail("a token has two owners", same[0], same[i])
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
