package soak

import (
	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

// checkTransactions requires that transfers are serializable, and that scans see the latest one whole.
func checkTransactions(h *History, fail report) {
	checkBankStates(h, fail, event.Scan)
	for _, transfers := range group(h.ok(event.Transfer), byKey) {
		distinct(fail, "a version", transfers, byN)
	}
	for _, events := range group(h.ok(event.Transfer, event.Scan), byKey) {
		monotonic(fail, "the version", events, byN)
	}
}

// checkViews requires that each view shows whole transactions in order. Views may lag behind each other.
func checkViews(h *History, fail report) {
	checkBankStates(h, fail, event.View)
	for _, events := range group(h.ok(event.View), byProc) {
		monotonic(fail, "the version", events, byN)
	}
}

// checkMirrors requires that each mirror shows whole transactions in order, whichever node reads it.
func checkMirrors(h *History, fail report) {
	checkBankStates(h, fail, event.Mirror)
	for _, events := range group(h.ok(event.Mirror), byKey) {
		monotonic(fail, "the version", events, byN)
	}
}

// checkBankStates requires that each observation of a kind shows a state that the bank can have had.
func checkBankStates(h *History, fail report, kind event.Kind) {
	possible := group(with(h.all(event.Transfer), event.OK, event.Unknown), byKey)
	for _, e := range h.ok(kind) {
		if e.Sum != 0 {
			fail("part of a transaction is visible", e)
		}
		if e.N > int64(len(startedBy(possible[e.Key], e.End))) {
			fail("the version exceeds the number of transfers", e)
		}
	}
}
