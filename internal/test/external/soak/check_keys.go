package soak

import (
	"maps"
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/history"
	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

// checkRegisters requires linearizable reads and writes, and that no written key is lost.
func checkRegisters(h *History, fail report) {
	const maxSteps = 20_000_000
	writes := with(h.all(event.Put, event.CAS), event.OK, event.Refused, event.Unknown)
	calls := append(h.ok(event.Get, event.FinalGet), writes...)
	if len(calls) == 0 {
		return
	}
	var log history.Log[event.Event, event.Result]
	for _, e := range sorted(calls, func(e event.Event) time.Duration { return e.Start }) {
		result := &e.Result
		if e.Result == event.Unknown {
			result = nil
		}
		log.Add(e.Key, e, result, int64(e.Start), int64(e.End))
	}
	if err := history.Search(&log, maxSteps, "", stepRegister); err != nil {
		fail(err.Error())
	}
	final := group(h.ok(event.FinalGet), byKey)
	for key, acknowledged := range group(with(writes, event.OK), byKey) {
		if final[key] == nil && h.complete() {
			fail("a key is lost", acknowledged[0])
		}
	}
}

func stepRegister(value string, e event.Event, _ *event.Result) (next string, ok bool) {
	switch {
	case e.Kind == event.Get, e.Kind == event.FinalGet:
		return value, e.Value == value
	case e.Kind == event.CAS && e.Old != value:
		return value, e.Result != event.OK
	}
	return e.Value, e.Result != event.Refused
}

// checkWatches requires that each watch yields every write after its first Synced, once and in order.
func checkWatches(h *History, fail report) {
	possible := group(with(h.all(event.Put, event.CAS), event.OK, event.Unknown), byValue)
	changes := h.ok(event.Put, event.CAS, event.Change)
	for value, same := range group(changes, byValue) {
		if possible[value] == nil {
			fail("a change has no write that can have made it", same[0])
		}
		if len(group(same, byN)) > 1 {
			fail("a write has two revisions", same...)
		}
	}

	byRevision := group(changes, byN)
	for _, same := range byRevision {
		if len(group(same, byValue)) > 1 || len(group(same, byKey)) > 1 {
			fail("a revision has two writes", same...)
		}
	}

	revisions := slices.Sorted(maps.Keys(byRevision))
	for _, stream := range group(h.ok(event.Change, event.Synced), byID) {
		next, _ := slices.BinarySearch(revisions, stream[0].N+1)
		due := revisions[next:]
		for _, e := range stream[1:] {
			if e.Kind == event.Synced && (len(due) == 0 || e.N < due[0]) {
				continue
			}
			if e.Kind == event.Synced || len(due) == 0 || e.N != due[0] {
				fail("a watch has a gap or a repeat", e)
				break
			}
			due = due[1:]
		}
	}
}

func checkEphemeral(h *History, fail report) {
	for _, e := range with(h.all(event.Ephemeral), event.Refused) {
		fail("the key of a valid session is missing", e)
	}
}

// checkCounters requires that each addition counts once and in order, and that IDs are unique.
func checkCounters(h *History, fail report) {
	adds := h.ok(event.Add)
	distinct(fail, "a sum", adds, byN)
	distinct(fail, "an ID", h.ok(event.NextID), byN)
	sums := h.ok(event.Add, event.FinalSum)
	monotonic(fail, "the sum", sums, byN)
	possible := with(h.all(event.Add), event.OK, event.Unknown)
	for _, e := range sums {
		if e.N > int64(len(startedBy(possible, e.End))) {
			fail("the sum exceeds the number of additions", e)
		}
	}
}
